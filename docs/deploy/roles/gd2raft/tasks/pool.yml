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

# A probe needs the same secret on both peers. The daemon reads the file again for every probe.
- name: Read the join secret of the pool
  ansible.builtin.command: cat {{ gd2raft_joined_file }}
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  register: gd2raft_stored_secret
  changed_when: false
  failed_when: false
  check_mode: false
  no_log: true

- name: Generate a join secret if the pool has none
  ansible.builtin.set_fact:
    gd2raft_shared_secret: >-
      {{ gd2raft_stored_secret.stdout | default('') | trim
         or lookup('ansible.builtin.password', '/dev/null', length=48, chars=['ascii_letters', 'digits']) }}
  run_once: true
  no_log: true

- name: Give the peer the join secret of the pool
  ansible.builtin.copy:
    content: "{{ gd2raft_shared_secret }}\n"
    dest: "{{ gd2raft_joined_file }}"
    mode: "0600"
  no_log: true
  when: gd2raft_join_secret | length == 0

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
