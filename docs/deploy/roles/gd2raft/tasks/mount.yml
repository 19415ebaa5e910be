---
- name: Create the mount point
  ansible.builtin.file:
    path: "{{ gd2raft_mount.path }}"
    state: directory
    mode: "0755"

- name: Mount the volume
  ansible.builtin.command: mount {{ gd2raft_mount.path }} # noqa: command-instead-of-module (ansible-core has no mount module)
  changed_when: true
