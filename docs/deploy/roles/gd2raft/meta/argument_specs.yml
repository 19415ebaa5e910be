---
# Checked before anything is done; each entry is a file of tasks/ that a play may name (tasks_from).
argument_specs:
  main:
    short_description: A peer with the daemon, installed, configured and running
    options: &peer
      gd2raft_bundle: {type: path, required: true, description: What `./dev bundle` made}
      gd2raft_name: {type: str, required: true, description: Name or address by which others reach the peer}
      gd2raft_settings: {type: dict, default: {}, description: Keys of the daemon's configuration}
      gd2raft_join_secret: {type: str, default: "", description: What a prober must know}
      gd2raft_service_manager: {type: str, choices: [systemd, process], default: systemd, description: Who runs the daemon}
      gd2raft_brick_disk: {type: path, description: A disk to make a file system for bricks on}
      gd2raft_brick_folder: {type: path, description: Where bricks are}
      gd2raft_packages: {type: list, elements: str, description: Debian packages of a peer}
      gd2raft_packages_age: {type: int, description: Seconds that the lists of packages may be old}
  pool:
    short_description: The peers of the group in one pool
    options:
      gd2raft_name: {type: str, required: true, description: Name or address by which others reach the peer}
  volumes:
    short_description: Volumes that are there, started, with their options
    options:
      gd2raft_volumes:
        type: list
        elements: dict
        default: []
        description: Volumes
        options:
          name: {type: str, required: true, description: Of the volume}
          kind: {type: str, description: Words of `gd2 volume create` between name and bricks}
          bricks: {type: list, elements: str, description: "PEER:/path, in the order of the sets"}
          options: {type: dict, description: Options of the volume; on and off have to be quoted}
          force: {type: bool, description: Bricks may lie where they should not}
  client:
    short_description: Volumes that are mounted, now and at every boot
    options: &mounts
      gd2raft_mounts:
        type: list
        elements: dict
        default: []
        description: Mounts
        options:
          volume: {type: str, required: true, description: Of the pool}
          path: {type: path, required: true, description: Where it is mounted}
          options: {type: str, description: More options of the mount}
  unmount:
    short_description: The same volumes, mounted no more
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
  removable:
    short_description: The peers to be removed answer; nothing is changed
    options: {}
  remove:
    short_description: Peers leave their pool and lose the daemon
    options: *peer
