---
# Joins all peers of the group into one pool, each under its gd2raft_name. Run it on all of them in one play. Unreachable peers are skipped.
# In check mode, a daemon that is not installed yet gives no answer and is skipped.
- name: Find the pool of each peer
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_status
  changed_when: false
  check_mode: false
  until: gd2raft_status.rc == 0 or ansible_check_mode
  retries: 60
  delay: 1
  failed_when: gd2raft_status.rc != 0 and not ansible_check_mode

- name: Add the peer to the pool
  ansible.builtin.command: "{{ gd2raft_gd2 }} peer probe {{ gd2raft_name }}"
  delegate_to: "{{ gd2raft_asked }}"
  throttle: 1
  when:
    - gd2raft_pool_host | length > 0
    - gd2raft_own_id not in gd2raft_statuses[gd2raft_pool_host].peers | map(attribute='id')
  changed_when: true

# The pool may know its first peer only by the address that the other peers saw.
- name: List the addresses of the peers
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json peer list"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  register: gd2raft_listed
  changed_when: false
  check_mode: false
  when: gd2raft_pool_host | length > 0

- name: Set the peer's address to its name
  ansible.builtin.command: "{{ gd2raft_gd2 }} peer edit {{ gd2raft_own_id }} address {{ gd2raft_name }}"
  delegate_to: "{{ gd2raft_asked }}"
  throttle: 1
  when:
    - gd2raft_own_id in gd2raft_members
    - gd2raft_members[gd2raft_own_id] != gd2raft_name
  changed_when: true
