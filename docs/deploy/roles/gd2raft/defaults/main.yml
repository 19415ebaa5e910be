---
# The variables that you can set. meta/argument_specs.yml validates them.

# The file that `./dev bundle` built, on the control machine. It contains gd2raft, its libraries and Python.
gd2raft_bundle: "{{ lookup('ansible.builtin.fileglob', playbook_dir ~ '/../../dist/gd2raft-*.tar') }}"

# The system packages to install, and the maximum age of apt's package lists in seconds.
gd2raft_packages: "{{ ['glusterfs-server', 'xfsprogs'] + gd2raft_family.client + gd2raft_family.bundle }}"
gd2raft_client_packages: "{{ gd2raft_family.client + ([] if gd2raft_is_peer else gd2raft_family.routes) + ['e2fsprogs'] }}"
gd2raft_packages_age: 86400

# How the other peers, and clients, reach this peer: a name that all of them can look up, or an address.
gd2raft_name: "{{ inventory_hostname }}"

# Keys of /etc/gd2raft/gd2raft.toml (docs/reference/configuration.md), for example {loglevel: DEBUG, zone: rack1}.
gd2raft_settings: {}

# The secret with which the peers join one another. Without it, the role generates one and keeps it only on the peers.
gd2raft_join_secret: ""

# How the daemon is run: systemd, or process for containers. With process, nothing restarts the daemon.
gd2raft_service_manager: systemd

# An empty disk to format with XFS and mount for bricks. Without it, gd2raft_brick_folder is left as it is.
gd2raft_brick_disk: ""
gd2raft_brick_folder: /bricks

# Group of the inventory with all peers of the pool.
gd2raft_group: gd2raft_peers

# The volumes to create and start: [{name: data, kind: replica 3, options: {performance.io-cache: "off"}, bricks: ["peer1:/path"], force: false}].
# Two copies need a choice, such as `kind: replica 2 cluster.quorum-type auto` or `kind: replica 2 accept-split-brain`.
# kind holds the arguments of `gd2 volume create` between the name and the bricks. The default bricks are gd2raft_brick_folder/NAME on each peer.
gd2raft_volumes: []

# Addresses and networks that may mount the volumes, such as [192.0.2.0/24]. The hosts on which the role mounts volumes are admitted anyway.
gd2raft_allowed_clients: []

# The volumes to mount on a client and add to /etc/fstab: [{volume: data, path: /mnt/data, options: ro, services: [docker]}].
# services lists the units that require the mount. They are started as soon as the mount succeeds after a boot.
gd2raft_mounts: []

# Whether remove.yml also deletes the peer's state, configuration and logs. Bricks are never removed.
gd2raft_remove_state: false

# Set by takeover.yml: install the daemon, but neither start nor restart it, since glusterd runs the peer.
gd2raft_taking_over: false

# Volumes without redundancy that may go offline while a peer is in maintenance, for example [scratch].
gd2raft_accept_offline: []

# How long to wait for self-heal before and after the maintenance of one peer or zone.
gd2raft_maintenance_wait: 4h

# Whether reboot.yml and upgrade.yml take all peers of a zone in one step, if the pool can spare them.
gd2raft_by_zone: true

# Whether bricks keep running during maintenance. upgrade.yml sets it, because it restarts only the daemon.
gd2raft_keep_bricks: false

# The seconds that a machine may take to reboot.
gd2raft_reboot_timeout: 1200
