"""Builds the body of GET /v1/cluster/status from this peer's local state."""

import time
from collections.abc import Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.pool import feature_levels
from gd2raft.core.pool.membership import voters_wanted
from gd2raft.peers.membership.member import Member


def cluster_status(member: Member) -> dict[str, Any]:
    """Return the cluster status as this peer knows it. This also works without a quorum."""
    status = member.store.status()
    online = member.online()
    view = member.view()
    peers = view.peers()
    glusterds = set((takeover.of(view.reader) or takeover.Takeover()).glusterds)
    known = member.known_voters() if member.replicates else ()
    voters = [p.id for p in peers if p.id in known] or list(known)
    # Nearly all peers have the same steps, and finding the version among them is slow.
    versions = {steps: feature_levels.version_of(steps) for steps in {p.steps for p in peers}}
    return {
        **(
            {"store": "raft"}
            if member.replicates
            else {"store": "etcd", "etcd-members": list(status.voters)}
        ),
        "leader": status.leader,
        "term": status.term,
        "quorum": status.quorum,
        "cut-off": member.log_traffic.is_cut_off(),
        "disk-full": status.disk_full,
        "role": status.role,
        "voters": voters,
        "voters-wanted": voters_wanted(len(peers), member.wished().voters)
        if member.replicates
        else 0,
        "learners": [p.id for p in peers if p.id not in known] if member.replicates else [],
        "log-index": status.log_index,
        "commit-index": status.commit_index,
        "applied": status.applied,
        "lag": max(0, status.commit_index - status.applied),
        "revision": status.revision,
        "peer-id": member.identity.peer_id,
        "cluster-id": member.identity.pool_id,
        "upstream": member.follower.upstream,
        "followers": member.feed.followers,
        "peers": [
            {
                "id": p.id,
                "name": p.name,
                "zone": p.zone or p.id,
                "online": p.id in online,
                "version": "glusterd" if p.id in glusterds else versions[p.steps],
                "role": role_of(p.id, status.leader, known)
                if member.replicates or p.id == status.leader
                else "follower",
            }
            for p in peers
        ],
        "upgrade": feature_levels.upgrade_status(view, online),
        "locks": [
            msgspec.to_builtins(model.load(key, item.value, model.Lock))
            | {"name": key[len(model.LOCKS) :], "age-s": age(key, item.value)}
            for key, item in member.store.list(model.LOCKS)
        ],
        "transactions": [
            key[len(model.TRANSACTIONS) :] for key, _ in member.store.list(model.TRANSACTIONS)
        ],
        "leftovers": [
            key[len(model.LEFTOVERS) :]
            for key, _ in member.store.list(model.LEFTOVERS)
            if key.count("/") == 2
        ],
    }


def age(key: str, value: bytes) -> float:
    return round(max(0.0, time.time() - model.load(key, value, model.Lock).since), 1)


def role_of(peer_id: str, leader: str, voters: Sequence[str]) -> str:
    if peer_id == leader:
        return "leader"
    return "voter" if peer_id in voters else "learner"
