---
# Reboots one peer at a time without interrupting clients. The next peer waits until the previous one is healed.
- name: Reboot peers
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Take this peer out of service
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: maintenance_enter

    - name: Reboot this peer
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: reboot

    - name: Return this peer to service
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: maintenance_exit
