---
# Returns this peer, or the zone of this step, to service, and waits until its bricks are healed.
- name: Wait until the daemon has rejoined the pool
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_own_status
  changed_when: false
  check_mode: false
  until: gd2raft_own_status.rc == 0 and (gd2raft_own_status.stdout | from_json).quorum
  retries: 120
  delay: 1

- name: Exit maintenance and wait for self-heal
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'peer', 'maintenance'] + gd2raft_wait_arguments + gd2raft_subject + ['exit'] }}"
  when: gd2raft_sends_commands
  changed_when: true
