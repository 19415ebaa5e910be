"""`./dev bench integrity --versus glusterd`: the same faults under both daemons' defaults.

One attempt forms a pool with a volume of each type (scene.py), lets three clients work on each
(clients.py, contest.py) and applies one fault to all of them (faults.py). Each outcome is stored as
a record, and verdicts and tables are computed from the records alone (records.py).
"""
