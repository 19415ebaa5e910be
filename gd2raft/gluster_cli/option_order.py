"""The options that `gluster volume get VOLUME all` lists, in glusterd's order.

The list was observed with glusterd 10.3 and 11.1. It omits some existing options and contains
others twice. This module performs no I/O.
"""

_LISTED = """
cluster.lookup-unhashed cluster.lookup-optimize cluster.rmdir-optimize
cluster.min-free-disk cluster.min-free-inodes
cluster.rebalance-stats cluster.subvols-per-directory cluster.readdir-optimize
cluster.rsync-hash-regex cluster.extra-hash-regex cluster.dht-xattr-name
cluster.randomize-hash-range-by-gfid cluster.rebal-throttle cluster.lock-migration=
cluster.force-migration= cluster.local-volume-name cluster.weighted-rebalance
cluster.switch-pattern cluster.entry-change-log cluster.read-subvolume
cluster.read-subvolume-index cluster.read-hash-mode cluster.background-self-heal-count
cluster.metadata-self-heal cluster.data-self-heal cluster.entry-self-heal
cluster.self-heal-daemon cluster.heal-timeout cluster.self-heal-window-size
cluster.data-change-log cluster.metadata-change-log cluster.data-self-heal-algorithm
cluster.eager-lock disperse.eager-lock disperse.other-eager-lock disperse.eager-lock-timeout
disperse.other-eager-lock-timeout cluster.quorum-type cluster.quorum-count cluster.choose-local
cluster.self-heal-readdir-size cluster.post-op-delay-secs cluster.ensure-durability
cluster.consistent-metadata cluster.heal-wait-queue-length cluster.favorite-child-policy
cluster.full-lock cluster.optimistic-change-log diagnostics.latency-measurement=
diagnostics.dump-fd-stats diagnostics.count-fop-hits= diagnostics.brick-log-level=
diagnostics.client-log-level= diagnostics.brick-sys-log-level diagnostics.client-sys-log-level
diagnostics.brick-logger diagnostics.client-logger diagnostics.brick-log-format
diagnostics.client-log-format diagnostics.brick-log-buf-size diagnostics.client-log-buf-size
diagnostics.brick-log-flush-timeout diagnostics.client-log-flush-timeout
diagnostics.stats-dump-interval diagnostics.fop-sample-interval diagnostics.stats-dump-format
diagnostics.fop-sample-buf-size diagnostics.stats-dnscache-ttl-sec
performance.cache-max-file-size performance.cache-min-file-size
performance.cache-refresh-timeout performance.cache-priority performance.io-cache-size
performance.cache-size performance.io-thread-count performance.high-prio-threads
performance.normal-prio-threads performance.low-prio-threads performance.least-prio-threads
performance.enable-least-priority performance.iot-watchdog-secs
performance.iot-cleanup-disconnected-reqs performance.iot-pass-through
performance.io-cache-pass-through performance.quick-read-cache-size performance.cache-size
performance.quick-read-cache-timeout performance.qr-cache-timeout
performance.quick-read-cache-invalidation performance.ctime-invalidation
performance.flush-behind performance.nfs.flush-behind performance.write-behind-window-size
performance.resync-failed-syncs-after-fsync performance.nfs.write-behind-window-size
performance.strict-o-direct performance.nfs.strict-o-direct performance.strict-write-ordering
performance.nfs.strict-write-ordering performance.write-behind-trickling-writes
performance.aggregate-size performance.nfs.write-behind-trickling-writes performance.lazy-open
performance.read-after-open performance.open-behind-pass-through
performance.read-ahead-page-count performance.read-ahead-pass-through
performance.readdir-ahead-pass-through performance.md-cache-pass-through
performance.write-behind-pass-through performance.md-cache-timeout
performance.cache-swift-metadata performance.cache-samba-metadata
performance.cache-capability-xattrs performance.cache-ima-xattrs performance.md-cache-statfs
performance.xattr-cache-list performance.nl-cache-pass-through network.frame-timeout
network.ping-timeout network.tcp-window-size client.ssl= network.remote-dio client.event-threads
client.tcp-user-timeout= client.keepalive-time= client.keepalive-interval=
client.keepalive-count= client.strict-locks= network.tcp-window-size network.inode-lru-limit
auth.allow= auth.reject transport.keepalive= server.allow-insecure server.root-squash
server.all-squash server.anonuid server.anongid server.statedump-path
server.outstanding-rpc-limit server.ssl= auth.ssl-allow= server.manage-gids server.dynamic-auth
client.send-gids server.gid-timeout server.own-thread server.event-threads
server.tcp-user-timeout server.keepalive-time= server.keepalive-interval=
server.keepalive-count= transport.listen-backlog= ssl.own-cert ssl.private-key ssl.ca-list
ssl.crl-path ssl.certificate-depth ssl.cipher-list ssl.dh-param ssl.ec-curve
transport.address-family performance.write-behind= performance.read-ahead=
performance.readdir-ahead= performance.io-cache= performance.open-behind=
performance.quick-read= performance.nl-cache= performance.stat-prefetch=
performance.client-io-threads= performance.nfs.write-behind= performance.nfs.read-ahead=
performance.nfs.io-cache= performance.nfs.quick-read= performance.nfs.stat-prefetch=
performance.nfs.io-threads= performance.force-readdirp performance.cache-invalidation
performance.global-cache-invalidation features.uss= features.snapshot-directory=
features.show-snapshot-directory= features.tag-namespaces= network.compression=
network.compression.window-size network.compression.mem-level network.compression.min-size
network.compression.compression-level network.compression.debug features.default-soft-limit
features.soft-timeout features.hard-timeout features.alert-time features.quota-deem-statfs=
geo-replication.indexing= geo-replication.indexing= geo-replication.ignore-pid-check=
geo-replication.ignore-pid-check= features.quota= features.inode-quota= features.bitrot=
debug.trace= debug.log-history debug.log-file debug.exclude-ops debug.include-ops
debug.error-gen= debug.error-failure debug.error-number debug.random-failure debug.error-fops
nfs.disable features.read-only features.worm= features.worm-file-level=
features.worm-files-deletable= features.default-retention-period features.retention-mode
features.auto-commit-period storage.linux-aio storage.linux-io_uring storage.batch-fsync-mode
storage.batch-fsync-delay-usec storage.owner-uid storage.owner-gid storage.node-uuid-pathinfo
storage.health-check-interval storage.build-pgfid storage.gfid2path storage.gfid2path-separator
storage.reserve storage.health-check-timeout storage.fips-mode-rchecksum
storage.force-create-mode storage.force-directory-mode storage.create-mask
storage.create-directory-mask storage.max-hardlinks features.ctime= config.gfproxyd=
cluster.server-quorum-type= cluster.server-quorum-ratio= changelog.changelog
changelog.changelog-dir changelog.encoding changelog.rollover-time changelog.fsync-interval
changelog.changelog-barrier-timeout= changelog.capture-del-path features.barrier=
features.barrier-timeout= features.trash features.trash-dir features.trash-eliminate-path
features.trash-max-filesize features.trash-internal-op cluster.enable-shared-storage=
locks.trace locks.mandatory-locking cluster.disperse-self-heal-daemon cluster.quorum-reads
client.bind-insecure features.timeout features.failover-hosts features.shard=
features.shard-block-size features.shard-lru-limit features.shard-deletion-rate
features.scrub-throttle= features.scrub-freq= features.scrub features.expiry-time=
features.signer-threads= features.cache-invalidation= features.cache-invalidation-timeout
ganesha.enable= features.leases= features.lease-lock-recall-timeout disperse.background-heals
disperse.heal-wait-qlength cluster.heal-timeout dht.force-readdirp disperse.read-policy
cluster.shd-max-threads cluster.shd-wait-qlength cluster.locking-scheme
cluster.granular-entry-heal features.locks-revocation-secs features.locks-revocation-clear-all
features.locks-revocation-max-blocked features.locks-monkey-unlocking
features.locks-notify-contention features.locks-notify-contention-delay disperse.shd-max-threads
disperse.shd-wait-qlength disperse.cpu-extensions disperse.self-heal-window-size
cluster.use-compound-fops= performance.parallel-readdir= performance.rda-request-size=
performance.rda-low-wmark performance.rda-high-wmark performance.rda-cache-limit=
performance.nl-cache-positive-entry performance.nl-cache-limit= performance.nl-cache-timeout
cluster.brick-multiplex= cluster.brick-graceful-cleanup= glusterd.vol_count_per_thread=
cluster.max-bricks-per-process= disperse.optimistic-change-log disperse.stripe-cache
cluster.halo-enabled cluster.halo-shd-max-latency cluster.halo-nfsd-max-latency
cluster.halo-max-latency cluster.halo-max-replicas cluster.halo-min-replicas features.selinux=
cluster.daemon-log-level= debug.delay-gen= delay-gen.delay-percentage delay-gen.delay-duration
delay-gen.enable disperse.parallel-writes disperse.quorum-count features.sdfs=
features.cloudsync= features.ctime= ctime.noatime= features.cloudsync-storetype
features.enforce-mandatory-lock= config.global-threading= config.client-threads=
config.brick-threads= features.cloudsync-remote-read= features.cloudsync-store-id
features.cloudsync-product-id features.acl=
feature.simple-quota-pass-through= feature.simple-quota.use-backend= cluster.use-anonymous-inode=
rebalance.ensure-durability
"""

LISTED = tuple(name.rstrip("=") for name in _LISTED.split())
PLAIN = frozenset(name[:-1] for name in _LISTED.split() if name.endswith("="))
"""The options whose default is shown without `(DEFAULT)`, as if it had been set."""
AGAIN = {
    ("performance.cache-size", 1): "32MB (DEFAULT)",
    ("features.ctime", 1): "on (DEFAULT)",
}
"""Maps (name, occurrence in the list) to the default that is shown there.

These options belong to two xlators with different defaults.
"""
GONE_IN_11 = frozenset({"nfs.disable"})
OF_POOL = (
    "cluster.server-quorum-ratio",
    "cluster.enable-shared-storage",
    "cluster.op-version",
    "cluster.max-op-version",
    "cluster.brick-multiplex",
    "cluster.max-bricks-per-process",
    "glusterd.vol_count_per_thread",
    "cluster.localtime-logging",
    "cluster.daemon-log-level",
    "cluster.brick-graceful-cleanup",
)
"""The options that `gluster volume get all all` lists, in glusterd's order."""
