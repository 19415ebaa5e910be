"""Alerts: messages to people about the findings of `gd2 health`, and a heartbeat.

rules.py decides what to report, and messages.py words it. watch.py applies them on the leader, or
on the peer that stand_in.py chooses while there is no leader. Only worker.py imports Apprise.
"""
