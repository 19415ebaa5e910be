"""The table of what each volume option can reach (see inputs.py), and of the secret options.

Every option that takes free text must be listed, which a test checks. An option that takes a
number or one of a few words is listed only if it reaches beyond the volume.
"""

from collections.abc import Mapping

from gd2raft.core.options.options import USER_XLATOR, is_user_option
from gd2raft.core.security.inputs import Reach

SECRET_OPTIONS = frozenset({"features.s3plugin-keyid", "features.s3plugin-seckey"})
"""The options whose values are hidden. secret_options.py hides them."""

_NAMES: Mapping[Reach, str] = {
    "process": """
        diagnostics.brick-log-level diagnostics.brick-sys-log-level diagnostics.brick-logger
        diagnostics.brick-log-format diagnostics.brick-log-buf-size
        diagnostics.brick-log-flush-timeout server.event-threads config.brick-threads
    """,
    # Bricks accept every write for as long as they cache the usage.
    "limit": """
        features.soft-timeout features.hard-timeout
    """,
    "program": """
        nfs.rpc-statd
    """,
    "key": """
        ssl.own-cert ssl.private-key ssl.ca-list ssl.crl-path features.s3plugin-keyid
        features.s3plugin-seckey
    """,
    "host": """
        client.ta-brick-port features.failover-hosts features.s3plugin-hostname
        features.s3plugin-bucketid features.cloudsync-store-id features.cloudsync-product-id
    """,
    # The trash follows a symbolic link that a client puts in the place of its directory.
    "path": """
        server.statedump-path changelog.changelog-dir ssl.dh-param nfs.mount-rmtab
        network.compression.debug features.trash features.trash-dir
    """,
    "xlator": """
        debug.trace debug.error-gen debug.delay-gen features.cloudsync-storetype
    """,
    "volume": """
        accept cluster.rsync-hash-regex cluster.extra-hash-regex cluster.dht-xattr-name
        cluster.local-volume-name cluster.switch-pattern cluster.read-subvolume
        performance.cache-priority performance.xattr-cache-list auth.allow auth.reject
        auth.ssl-allow ssl.cipher-list ssl.ec-curve features.snapshot-directory features.quota
        features.inode-quota debug.exclude-ops debug.include-ops debug.error-fops
        storage.batch-fsync-mode storage.gfid2path-separator features.trash-eliminate-path features.scrub-throttle delay-gen.enable
        features.limit-usage nfs.acl nfs.addr-namelookup nfs.auth-cache-ttl-sec
        nfs.auth-refresh-interval-sec nfs.drc nfs.drc-size nfs.dynamic-volumes nfs.enable-ino32
        nfs.event-threads nfs.export-dir nfs.export-dirs nfs.export-volumes
        nfs.exports-auth-enable nfs.log-level nfs.mem-factor nfs.mount-udp nfs.nlm
        nfs.outstanding-rpc-limit nfs.port nfs.ports-insecure nfs.rdirplus nfs.read-size
        nfs.readdir-size nfs.register-with-portmap nfs.rpc-auth-allow nfs.rpc-auth-null
        nfs.rpc-auth-reject nfs.rpc-auth-unix nfs.server-aux-gids nfs.transport-type
        nfs.trusted-sync nfs.trusted-write nfs.volume-access nfs.write-size
        storage.xattr-user-namespace-mode
    """,
}
OPTION_REACH: Mapping[str, Reach] = {
    name: reach for reach, names in _NAMES.items() for name in names.split()
}
_BEYOND_VOLUME = {
    spelling: reach
    for name, reach in OPTION_REACH.items()
    if reach != "volume"
    for spelling in (name, name.partition(".")[2])
}


def reach_of_option(name: str) -> Reach:
    """Return the reach of an option by its full or its short name.

    An unknown name reaches nothing, because the command refuses it.

    >>> [reach_of_option(name) for name in ("statedump-path", "user.xlator.a.b", "user.note")]
    ['path', 'xlator', 'volume']
    """
    if is_user_option(name):
        return "xlator" if name.startswith(USER_XLATOR) else "volume"
    return _BEYOND_VOLUME.get(name, "volume")
