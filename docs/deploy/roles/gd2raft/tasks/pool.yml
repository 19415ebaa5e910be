---
# Joins all peers of the group into one pool, each under its gd2raft_name. Run it on all of them in one play. Unreachable peers are skipped.
# In check mode, a daemon that is not installed yet gives no answer and is skipped.
- name: Ask each peer which pool it is in
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_status
  changed_when: false
  check_mode: false
  until: gd2raft_status.rc == 0 or ansible_check_mode
  retries: 60
  delay: 1
  failed_when: gd2raft_status.rc != 0 and not ansible_check_mode

- name: Let the peer join the pool
  ansible.builtin.command: "{{ gd2raft_gd2 }} peer probe {{ gd2raft_name }}"
  delegate_to: "{{ gd2raft_asked }}"
  throttle: 1
  when:
    - gd2raft_pool_host | length > 0
    - gd2raft_own_id not in gd2raft_statuses[gd2raft_pool_host].peers | map(attribute='id')
  changed_when: true

# The peer that the others joined is known by the address that they saw.
- name: Ask where the peers of the pool are
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json peer list"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  register: gd2raft_listed
  changed_when: false
  check_mode: false
  when: gd2raft_pool_host | length > 0

- name: Call the peer by its name
  ansible.builtin.command: "{{ gd2raft_gd2 }} peer edit {{ gd2raft_own_id }} address {{ gd2raft_name }}"
  delegate_to: "{{ gd2raft_asked }}"
  throttle: 1
  when:
    - gd2raft_own_id in gd2raft_members
    - gd2raft_members[gd2raft_own_id] != gd2raft_name
  changed_when: true
