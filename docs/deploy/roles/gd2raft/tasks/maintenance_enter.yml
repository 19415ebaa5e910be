---
# Takes this peer out of service. It waits for temporary obstacles, such as self-heal, and fails at once on others.
- name: Find the id of this peer
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_own_status
  changed_when: false
  check_mode: false

- name: Check that the pool can spare this peer
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'peer', 'ok-to-stop', gd2raft_this_peer] + gd2raft_stop_arguments }}"
  changed_when: false
  check_mode: false

- name: Enter maintenance
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'peer', 'maintenance', gd2raft_this_peer, 'enter'] + gd2raft_stop_arguments }}"
  changed_when: true
