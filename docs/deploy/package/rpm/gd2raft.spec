# redhat.py defines gd2_tree, and fills in the names between at signs. The spec uses no macros of a
# distribution, so that it also builds on Debian.
%global home /usr/lib/gd2raft
%global units gd2raft.service gd2raft-csi.service

# The files are complete, so rpmbuild must not strip, compile or rewrite them.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w2.xzdio
%global _buildhost gd2raft
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name:           gd2raft
Version:        @VERSION@
Release:        1
Summary:        Management daemon for GlusterFS that replaces glusterd
License:        Apache-2.0
URL:            https://www.gluster.org/
# The bundled libraries must not satisfy the dependencies of other packages.
AutoReqProv:    no
# The daemon has its own Python, but geo-replication runs in the system's.
Requires:       python3
Requires:       glibc >= @LIBC@, libgcc, libstdc++, coreutils, findutils, util-linux, glusterfs-fuse
# A Kubernetes node that is not a peer needs none of these.
Recommends:     glusterfs-server >= 10, glusterfs-geo-replication
Recommends:     ca-certificates, logrotate, lvm2, openssh-clients, openssh-server, rsync, smartmontools, xfsprogs

%description
gd2raft keeps the configuration of a GlusterFS pool in a built-in replicated
store, starts bricks and self-heal daemons, and serves volfiles to clients.
You manage it with the gd2 command, a REST API or a web dashboard.

The package includes Python and third-party libraries. Their licenses are in
/usr/lib/gd2raft/share/licenses and in their .dist-info directories.

%install
cp -a --link "%{gd2_tree}/." "%{buildroot}"

%pre
@UPGRADE_FUNCTIONS@
if [ -d /opt/gd2raft/share/gd2raft/root ]; then
    echo "gd2raft: a bundle is installed in /opt/gd2raft, and its units would override those of this package." >&2
    echo "gd2raft: Run 'systemctl disable --now gd2raft' and the bundle's 'install --remove' first. Bricks keep running, and the state is kept." >&2
    exit 1
fi
refuse_old_pool %{home} || exit 1
save_old_modules %{home}
forget_reinstalled_extensions %{home}

%post
if [ ! -e /etc/gd2raft/gd2raft.toml ]; then
    mkdir -p -m 750 /etc/gd2raft
    echo '# Keys and their defaults: gd2raft(8)' > /etc/gd2raft/gd2raft.toml
fi
if [ "$1" = 1 ]; then
    echo "gd2raft: To start a new peer, run: systemctl enable --now gd2raft"
    echo "gd2raft: If glusterd has volumes or peers on this machine, run this instead: gd2 takeover check"
fi

%posttrans
# This script runs after the files of an older version have been removed.
@UPGRADE_FUNCTIONS@
# The RPM of 1.4 deletes all bytecode when it is replaced, including that of this package.
%{home}/bin/python3 -E -m compileall -q -x /georep/programs/ %{home}/lib/python3.15 || :
%{home}/bin/gd2raft upgrade-guard || :
units="%{units}"
may_restart %{home} || units=gd2raft-csi.service
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    for unit in $units; do
        # Bricks and mounts keep running.
        if systemctl --quiet is-active $unit; then
            systemctl restart $unit || echo "gd2raft: $unit did not restart. To see why, run: journalctl -u $unit"
        fi
    done
fi

%preun
if [ "$1" = 0 ]; then
    if [ -d /run/systemd/system ]; then systemctl stop %{units} || :; fi
    systemctl --quiet --no-reload disable %{units} || :
    %{home}/bin/gd2raft prepare-removal || :
    %{home}/bin/gd2raft remove-glusterd-files || :
fi
# The system's Python may have compiled the programs of geo-replication.
find %{home} -path '*/georep/programs/__pycache__*' -delete || :

%postun
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%files
%config(noreplace) /etc/logrotate.d/gd2raft
/usr/bin/*
%{home}
/usr/lib/systemd/system/*
/usr/share/bash-completion
/usr/share/fish
/usr/share/zsh
%doc /usr/share/doc/gd2raft
%license /usr/share/licenses/gd2raft
/usr/share/man/man*/*
