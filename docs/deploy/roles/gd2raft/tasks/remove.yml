---
# Detaches peers and uninstalls the daemon. With --limit, a peer that has bricks is refused. Without it, the volumes are
# stopped and the whole pool is removed. Files on bricks are always kept.
- name: Check that the peers are reachable
  ansible.builtin.include_tasks: removable.yml

- name: Leave the pool
  when: gd2raft_installed.content is defined
  vars:
    gd2raft_stay: "{{ groups[gd2raft_group] | difference(ansible_play_hosts_all) }}"
  block:
    # Another peer must run the detach command, and the first peer of the group may be offline.
    - name: List the online peers
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json peer list"
      register: gd2raft_listed
      changed_when: false
      check_mode: false

    - name: Detach this peer
      ansible.builtin.command: "{{ gd2raft_gd2 }} -y peer detach {{ gd2raft_own_id }}"
      delegate_to: "{{ (gd2raft_stay | select('in', gd2raft_up) + gd2raft_stay) | first | default(inventory_hostname) }}"
      throttle: 1
      when:
        - gd2raft_stay | length > 0
        - gd2raft_statuses[inventory_hostname].peers | length > 1
      changed_when: true

    # Use the first peer that still has a daemon, since an earlier run may have removed some.
    - name: List the started volumes
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json volume info"
      register: gd2raft_info
      changed_when: false
      check_mode: false
      when:
        - gd2raft_stay | length == 0
        - inventory_hostname == gd2raft_statuses | first

    - name: Stop volumes
      ansible.builtin.command: "{{ gd2raft_gd2 }} -y volume stop {{ item }}"
      loop: "{{ gd2raft_info.stdout | default('[]') | from_json | selectattr('state', 'equalto', 'Started') | map(attribute='name') }}"
      changed_when: true

    - name: Stop the daemon
      ansible.builtin.include_tasks: service_{{ gd2raft_service_manager }}.yml
      vars:
        gd2raft_wanted: stopped

- name: Remove the daemon
  ansible.builtin.command: "{{ gd2raft_unpacked }}/install --remove"
  when: gd2raft_installed.content is defined
  changed_when: true

- name: Remove the files that the role created
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: >-
    {{ [gd2raft_unpacked, gd2raft_home ~ '.tar']
       + (['/var/lib/gd2raft', '/var/log/gd2raft', '/run/gd2raft', gd2raft_configuration] if gd2raft_remove_state else []) }}
