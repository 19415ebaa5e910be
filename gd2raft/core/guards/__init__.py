"""What a plan does to data and to clients, and what follows from that for its caller.

effects.py defines the effects, and commands/plan_effects.py derives them from a plan. Rules attach
to effects (extension/rule.py). harms.py defines what they find, consent.py decides whether the
caller has accepted that, and holdings.py says what lives on storage that is given up.
"""
