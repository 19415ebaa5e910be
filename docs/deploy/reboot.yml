---
# Reboots one peer or one zone at a time without interrupting clients. The next step waits until the previous one is healed.
- name: Plan the reboot
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  tasks:
    - name: Divide the peers into steps
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: plan_steps

- name: Reboot peers
  hosts: gd2raft_in_turn
  gather_facts: false
  become: true
  serial: "{{ hostvars[groups['gd2raft_in_turn'][0]].gd2raft_step_sizes | default(1) }}"
  any_errors_fatal: true
  max_fail_percentage: 0  # Do not begin the next step after any failure.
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
