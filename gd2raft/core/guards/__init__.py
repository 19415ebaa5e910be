"""What a plan does to data and to clients, and what follows from that for its caller.

effects.py defines the effects, and commands/plan_effects.py derives them from a plan. Rules attach
to effects (extension/rule.py). harms.py decides what a rule's warning means for each kind of caller,
and holdings.py says what lives on storage that is given up.
"""
