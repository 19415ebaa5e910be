# The builders insert these functions into the scripts of the Debian package, the RPM and the bundle.
# They must contain no percent sign, which rpm would expand.

# Print the daemon's state directory. A drop-in can override the configuration file with flags, so
# the directory that the unit's process has locked takes precedence.
state_directory() {
    pid=$(systemctl show --property MainPID --value gd2raft.service 2> /dev/null) || :
    locked=$(find "/proc/${pid:-0}/fd" -lname '*/lock' -exec readlink {} + 2> /dev/null | while read -r lock; do
        if [ -e "$(dirname "$lock")/peer.json" ]; then dirname "$lock"; break; fi
    done)
    configured=$(sed -n "s/^[[:space:]]*localstatedir[[:space:]]*=[[:space:]]*[\"']\([^\"']*\).*/\1/p" /etc/gd2raft/gd2raft.toml 2> /dev/null) || :
    echo "${locked:-${configured:-/var/lib/gd2raft}}"
}

# Fail if a daemon is running whose pool is below feature level 11. The argument is its installation.
# The new daemon cannot work with older ones. It would lose its quorum, and server quorum could stop its bricks.
refuse_old_pool() {
    [ -x "$1/bin/gd2raft" ] || return 0
    state=$(state_directory)
    # The daemons of all releases hold this lock.
    if [ ! -e "$state/lock" ] || flock --nonblock "$state/lock" true; then return 0; fi

    reason=
    for log in "$state"/raft/*/raft.wal; do
        # The first field of a Raft log's header is the pool's feature level.
        if [ -s "$log" ] && [ $(($(od -An -tu1 -j21 -N1 "$log"))) -lt 11 ]; then
            reason="its pool has not finished the upgrade to 1.4"
        fi
    done
    # A pool in etcd has no such log.
    case $("$1/bin/gd2raft" --version 2> /dev/null) in
        "gd2raft 0."* | "gd2raft 1."[0-3].*) reason="its release is older than 1.4" ;;
    esac
    [ -n "$reason" ] || return 0
    cat >&2 << END
gd2raft: This peer was not upgraded, because its daemon is running and $reason.
gd2raft: This release cannot join a pool below feature level 11. There are two safe ways:
gd2raft:   1. Upgrade one peer at a time to 1.4, and run 'gd2 cluster upgrade finish'.
gd2raft:      Install this release once 'gd2 cluster upgrade' no longer reports an unfinished upgrade.
gd2raft:   2. Run 'systemctl stop gd2raft' on all peers. Bricks and mounts keep running.
gd2raft:      Install this release on all peers, and then run 'systemctl start gd2raft' on all of them.
END
    return 1
}

# A daemon of 1.4 imports some modules only when it first needs them. If its restart has to wait for
# extensions, it needs the files that the package manager removes. The argument is the installation.
save_old_modules() {
    [ -d "$1/shared" ] || return 0
    # After an interrupted upgrade, .old has the only copy of these files. So it is only added to.
    mkdir -p "$1/.old"
    for modules in "$1/shared" "$1"/lib/python3.1[1-4]; do
        if [ -d "$modules" ]; then cp --archive --link --force --parents "$modules" "$1/.old"; fi
    done
}

# After a rollback to 1.4, the old copies of extensions were in use again, so the new daemon must
# require them again (gd2raft/daemon/missing_extensions.py). The argument is the installation.
forget_reinstalled_extensions() {
    [ -e "$1/bin/python3.15" ] || rm -rf "$1/lib/python3.15/site-packages/.reinstalled-extensions"
}

# Succeed if the new daemon has all extensions. Otherwise name them, and put the saved modules back.
may_restart() {
    if "$1/bin/gd2raft" check-extensions; then
        rm -rf "$1/.old" "$1/shared"
        return 0
    fi
    if [ -d "$1/.old$1" ]; then cp --archive --link --force "$1/.old$1/." "$1"; fi
    rm -rf "$1/.old"
    echo "gd2raft: The daemon was not restarted. Bricks and mounts keep running, but do not reboot before you have done that." >&2
    return 1
}
