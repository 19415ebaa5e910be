---
- name: Create the mount point
  ansible.builtin.file:
    path: "{{ gd2raft_mount.path }}"
    state: directory
    mode: "0755"

- name: Mount the volume
  ansible.builtin.command: mount {{ gd2raft_mount.path }} # noqa: command-instead-of-module (the mount module is not in ansible-core, which is all that this role requires)
  changed_when: true
