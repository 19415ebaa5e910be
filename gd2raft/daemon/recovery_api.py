"""The daemon's side of the REST routes for recovery (`Recovery` in rest/recovery_backend.py)."""

from gd2raft.peers.history.history_choice import HistoryChoice
from gd2raft.peers.history.last_survivor import LastSurvivor
from gd2raft.peers.history.recovery_listener import RecoveryListener
from gd2raft.peers.links.knowledge import Links
from gd2raft.peers.membership.pool_membership import PoolMembership


class RecoveryApi:
    def __init__(self, pool: PoolMembership, links: Links, listener: RecoveryListener) -> None:
        survivor, choice = LastSurvivor(pool, links), HistoryChoice(pool, listener)
        self.assess, self.begin = survivor.assess, survivor.begin
        self.preview, self.keep = choice.preview, choice.keep
