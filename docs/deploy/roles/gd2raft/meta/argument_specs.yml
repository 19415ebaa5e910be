---
# Ansible validates these arguments before it runs any task. Each entry is a file in tasks/ that a play can select with tasks_from.
argument_specs:
  main:
    short_description: Install, configure and start the daemon on a peer
    options: &peer
      gd2raft_bundle: {type: path, required: true, description: The file that `./dev bundle` built}
      gd2raft_name: {type: str, required: true, description: The name or address at which peers and clients reach this peer}
      gd2raft_settings: {type: dict, default: {}, description: Settings for the daemon's configuration file}
      gd2raft_join_secret: {type: str, default: "", description: The secret with which the peers join one another; by default the role generates one}
      gd2raft_service_manager: {type: str, choices: [systemd, process], default: systemd, description: How the daemon is run}
      gd2raft_brick_disk: {type: path, description: An empty disk to format and mount for bricks}
      gd2raft_brick_folder: {type: path, description: The directory that contains the bricks}
      gd2raft_packages: {type: list, elements: str, description: The system packages to install on a peer}
      gd2raft_packages_age: {type: int, description: The maximum age of the package lists in seconds}
  pool:
    short_description: Join the peers of the group into one pool
    options:
      gd2raft_name: {type: str, required: true, description: The name or address at which peers and clients reach this peer}
  volumes:
    short_description: Create, configure and start volumes
    options:
      gd2raft_allowed_clients: {type: list, elements: str, default: [], description: The addresses and networks that may mount the volumes}
      gd2raft_volumes:
        type: list
        elements: dict
        default: []
        description: The volumes to create
        options:
          name: {type: str, required: true, description: The name of the volume}
          kind: {type: str, description: The arguments of `gd2 volume create` between the name and the bricks}
          bricks: {type: list, elements: str, description: "The bricks as PEER:/path, ordered by subvolume"}
          options: {type: dict, description: The volume options. Put on and off in quotes}
          force: {type: bool, description: Accept brick locations that are otherwise refused}
  client:
    short_description: Mount volumes now and at every boot
    options: &mounts
      gd2raft_mounts:
        type: list
        elements: dict
        default: []
        description: The volumes to mount
        options:
          volume: {type: str, required: true, description: The name of the volume}
          path: {type: path, required: true, description: The mount point}
          options: {type: str, description: Additional mount options}
          services: {type: list, elements: str, description: The units to start once the mount succeeds after a boot}
  unmount:
    short_description: Unmount volumes and remove them from fstab
    options: *mounts
  maintenance_enter:
    short_description: Take the peer out of service if the pool can spare it
    options: &maintenance
      gd2raft_accept_offline: {type: list, elements: str, description: Volumes without redundancy that may go offline}
      gd2raft_maintenance_wait: {type: str, description: "How long to wait for self-heal, such as 30m or 4h"}
      gd2raft_keep_bricks: {type: bool, description: Whether the peer's bricks keep running}
  maintenance_exit:
    short_description: Return the peer to service and wait for self-heal
    options: *maintenance
  plan_steps:
    short_description: Divide the peers into the steps of a rolling reboot or upgrade
    options:
      gd2raft_by_zone: {type: bool, description: Whether a step may take all peers of a zone}
  removable:
    short_description: Check that the peers to be removed are reachable
    options: {}
  remove:
    short_description: Detach peers from their pool and uninstall the daemon
    options: *peer
