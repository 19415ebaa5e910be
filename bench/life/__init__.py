"""`bench life`: grows, rebalances, shrinks and repairs a volume while daemons are killed.

Clients write throughout. run.py has the sequence and the checks.
"""
