---
# Checks that all peers of the play answer, before any client is unmounted or any peer is removed.
- name: Check whether the daemon is installed
  ansible.builtin.slurp:
    src: "{{ gd2raft_marker }}"
  register: gd2raft_installed
  failed_when: false
  ignore_unreachable: true

# Abort the whole run, because Ansible would otherwise continue with the next play without the unreachable peer.
- name: Abort if a peer is unreachable
  any_errors_fatal: true
  ansible.builtin.assert:
    that: gd2raft_installed is not unreachable
    fail_msg: >-
      {{ inventory_hostname }} can't be reached, so nothing is removed. Bring it back online, or delete it from the inventory if it is
      permanently lost.
    quiet: true

- name: Find the pool of this peer
  any_errors_fatal: true
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_status
  changed_when: false
  check_mode: false
  when: gd2raft_installed.content is defined
