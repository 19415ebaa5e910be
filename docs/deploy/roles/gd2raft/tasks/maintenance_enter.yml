---
# Takes this peer, or the zone of this step, out of service. It waits for temporary obstacles, such as self-heal, and fails at once on others.
- name: Find the id of this peer
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_own_status
  changed_when: false
  check_mode: false

- name: Check that the pool can spare this peer or zone
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'peer', 'ok-to-stop'] + gd2raft_wait_arguments + gd2raft_check_arguments + gd2raft_subject }}"
  when: gd2raft_sends_commands
  changed_when: false
  check_mode: false

- name: Enter maintenance
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'peer', 'maintenance'] + gd2raft_wait_arguments + gd2raft_check_arguments + gd2raft_subject + ['enter'] }}"
  when: gd2raft_sends_commands
  changed_when: true
