"""The options of the GlusterFS clients that copy and compare files."""

FRESH = (
    "fopen-keep-cache=off",
    "xlator-option=*-md-cache.pass-through=true",
    "xlator-option=*-nl-cache.pass-through=true",
    "xlator-option=*-quick-read.max-file-size=0",
    "xlator-option=*-write-behind.pass-through=true",
)
"""Disables the caches that can outlive a change which keeps a file's size and time. The kernel still
keeps names and attributes for a second, which is the shortest pause between two batches of changes.

Write-behind would report a failed write to the next `close` of any descriptor of that file. rsync
first closes the one through which it read the old contents, ignores that result, and exits with 0.
"""
RESTRICTED = ("fuse-mountopts=nosuid,nodev", "xlator-option=meta-autoload.meta-dir-name=./")
"""Repeats CLIENT_RESTRICTIONS of process/mount_commands.py for the mounts that gsyncd makes."""
IN_ALL_SETS = "xlator-option=*-dht.lookup-optimize=off"
"""A file on the secondary can lose its link file when several workers change its name. A worker that
searched only the set to which the name hashes would then create a second file with that name.
"""
GSYNCD_PID, CLIENT_PID = -1, -4
"""Clients with these pids may write to a read-only volume. The first sees each shard as a file of its
own, and silently ignores most extended attributes. The second sees what ordinary clients see.
"""
