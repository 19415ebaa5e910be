---
- name: List the mounted volumes
  ansible.builtin.command: findmnt --noheadings --output TARGET --types fuse.glusterfs
  register: gd2raft_mounted
  changed_when: false
  failed_when: gd2raft_mounted.rc not in [0, 1]
  check_mode: false

- name: Remove the mounts
  ansible.builtin.include_tasks: remove_mount.yml
  loop: "{{ gd2raft_mounts }}"
  loop_control:
    loop_var: gd2raft_mount
    label: "{{ gd2raft_mount.path }}"
