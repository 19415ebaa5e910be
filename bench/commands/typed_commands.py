"""The rarer commands of `bench commands`, timed through the stock `gluster` on both sides.

Each list is ordered so that all its commands succeed. V stands for the volume, BRICK for its last
brick, and HOST for that brick's peer.
"""

SUFFIX = ", by gluster"
PLAIN = (
    "pool list",
    "get-state odir /run file state",
    "get-state odir /run file state detail",
    "get-state odir /run file state volumeoptions",
    "system:: uuid get",
    "system:: getwd",
    "system:: getspec V",
    "volume info",
    "volume get V all",
    "volume get all all",
    "volume set help",
    "volume set V group metadata-cache",
    "volume reset V",
    "volume set all cluster.server-quorum-ratio 51%",
    "volume reset all cluster.server-quorum-ratio",
    "volume status",
    "volume status V BRICK",
    "volume status V shd",
    "volume status V tasks",
    "volume status V client-list",
    "volume log V rotate",
    "volume clear-locks V / kind all inode",
    "volume sync HOST V",
    "volume start V force",
)
BALANCED = ("volume rebalance V stop", "volume rebalance V fix-layout start")
HEAL = (
    "volume heal V info",
    "volume heal V info summary",
    "volume heal V info split-brain",
    "volume heal V statistics",
    "volume heal V statistics heal-count replica BRICK",
    "volume heal V granular-entry-heal disable",
    "volume heal V granular-entry-heal enable",
    "volume heal V disable",
    "volume heal V enable",
)
SPLIT_BRAIN = (
    "volume heal V split-brain bigger-file /split",
    "volume heal V split-brain latest-mtime /split",
    "volume heal V split-brain source-brick BRICK /split",
)
PROFILED = (
    *(f"volume profile V info {what}" for what in ("peek", "incremental", "cumulative", "clear")),
    *(f"volume top V {what}" for what in ("open", "write", "opendir", "readdir", "clear")),
    *(f"volume top V {what}-perf bs 4096 count 4" for what in ("read", "write")),
)
QUOTA = (
    "volume quota V limit-usage / 1GB",
    "volume quota V list",
    "volume quota V remove /",
    "volume quota V limit-objects / 1000",
    "volume quota V list-objects",
    "volume quota V remove-objects /",
    "volume quota V default-soft-limit 60%",
    "volume quota V alert-time 1w",
    "volume quota V soft-timeout 7",
    "volume quota V hard-timeout 7",
    "volume status V quotad",
    "volume statedump V quotad",
)
BITROT = (
    "volume bitrot V scrub ondemand",
    "volume bitrot V scrub pause",
    "volume bitrot V scrub resume",
    "volume bitrot V scrub-frequency daily",
    "volume bitrot V scrub-throttle normal",
    "volume bitrot V signing-time 100",
    "volume bitrot V signer-threads 2",
)
DETACH, PROBE = "peer detach HOST", "peer probe HOST"
ALL = (*PLAIN, *BALANCED, *HEAL, *SPLIT_BRAIN, *PROFILED, *QUOTA, *BITROT, DETACH, PROBE)


def name_of(line: str) -> str:
    """
    >>> name_of("volume log V rotate")
    'log V rotate, by gluster'
    """
    return line.removeprefix("volume ") + SUFFIX


def words_of(line: str, volume: str, brick: str) -> list[str]:
    meant = {"V": volume, "BRICK": brick, "HOST": brick.partition(":")[0]}
    return ["gluster", "--mode=script", *(meant.get(word, word) for word in line.split())]
