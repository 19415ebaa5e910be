---
# Detaches peers and uninstalls gd2raft. Without --limit, it stops all volumes and removes every peer. Files on bricks are kept.
# -e gd2raft_remove_state=true removes state, configuration and logs too.
- name: Check that all peers are reachable
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  tasks:
    - name: Check that the peers are reachable
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: removable

- name: Unmount volumes on the clients
  hosts: gd2raft_clients
  gather_facts: false
  become: true
  tasks:
    - name: Unmount volumes
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: unmount

- name: Remove the peers
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - name: Remove gd2raft
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: remove
