---
# Mounts volumes on a client, now and at every boot. The first peer is the volfile server, and the others are its backups.
# A peer mounts from itself.
- name: Check the mount points
  ansible.builtin.include_tasks: mount_point.yml
  loop: "{{ gd2raft_mounts | map(attribute='path') }}"
  loop_control:
    loop_var: gd2raft_mount_point

- name: Install the GlusterFS client
  ansible.builtin.import_tasks: packages.yml
  vars:
    gd2raft_wanted_packages: "{{ gd2raft_client_packages }}"

# A client may reach each peer from another address. Root on a peer needs no entry.
- name: Find the addresses from which the client reaches the peers
  ansible.builtin.shell: | # noqa: risky-shell-pipe (a peer without a route is skipped)
    for name in {{ gd2raft_names | map('quote') | join(' ') }}; do
      for address in $(getent ahosts "$name" | awk '$2 == "STREAM" {print $1}'); do
        ip -o route get "$address" | sed -n 's/.* src \([^ ]*\).*/\1/p'
      done
    done
  register: gd2raft_sources
  changed_when: false
  check_mode: false
  when: not gd2raft_is_peer

- name: Admit the client
  ansible.builtin.include_tasks: allow.yml
  vars:
    gd2raft_admitted: "{{ gd2raft_sources.stdout_lines }}"
  when: not gd2raft_is_peer

- name: List the mounted volumes
  ansible.builtin.command: findmnt --noheadings --output TARGET --types fuse.glusterfs
  register: gd2raft_mounted
  changed_when: false
  failed_when: gd2raft_mounted.rc not in [0, 1]
  check_mode: false

- name: Check whether the client runs systemd
  ansible.builtin.stat:
    path: /run/systemd/system
  register: gd2raft_systemd

- name: Set up the mounts
  ansible.builtin.include_tasks: mount.yml
  loop: "{{ gd2raft_mounts }}"
  loop_control:
    loop_var: gd2raft_mount
    label: "{{ gd2raft_mount.path }}"
