---
# Converts a glusterd cluster to gd2raft, one peer at a time. Bricks and mounts keep running (docs/from-glusterd.md).
# If it is interrupted or a peer is refused, run it again. To return to glusterd, run `gd2 takeover undo` on each peer.
- name: Check that all peers can be taken over
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    gd2raft_taking_over: true # Do not start the daemon yet. That would stop glusterd and, on Debian, its bricks.
  tasks:
    - name: Install the daemon beside glusterd
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: prepare_takeover

    - name: Check which daemon each peer runs
      ansible.builtin.command: /opt/gd2raft/bin/gd2 --json takeover status
      register: takeover_owner
      changed_when: false

    - name: Check for obstacles
      ansible.builtin.command: /opt/gd2raft/bin/gd2 takeover check
      register: takeover_check
      changed_when: false
      failed_when: takeover_check.rc != 0
      when: (takeover_owner.stdout | from_json).peers[0].owner == 'glusterd'

- name: Take the peers over
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Take this peer over
      ansible.builtin.command: >-
        /opt/gd2raft/bin/gd2 --json takeover run
        {{ '' if inventory_hostname == ansible_play_hosts_all[0] else hostvars[takeover_before].takeover_code }}
      vars:
        takeover_before: "{{ ansible_play_hosts_all[ansible_play_hosts_all.index(inventory_hostname) - 1] }}"
      register: takeover_run
      changed_when: takeover_owner.stdout is search('"glusterd"')
      failed_when: false
      no_log: true # The output contains a token.

    - name: Report why the takeover was refused
      ansible.builtin.fail:
        msg: "{{ takeover_run.stderr }}"
      when: takeover_run.rc != 0

    - name: Keep the token for the next peer
      ansible.builtin.set_fact:
        takeover_code: "{{ (takeover_run.stdout | from_json).code }}"
      no_log: true

    - name: Start the daemon on machines without systemd
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: service_{{ gd2raft_service_manager }}
      vars:
        gd2raft_wanted: started
      when: not (takeover_run.stdout | from_json).started

    - name: Wait until the daemon can list the volumes
      ansible.builtin.command: /opt/gd2raft/bin/gd2 volume list
      register: takeover_volumes
      changed_when: false
      until: takeover_volumes.rc == 0
      retries: 60
      delay: 1

- name: Check the result
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  tasks:
    - name: Wait until the pool is healthy
      ansible.builtin.command: /opt/gd2raft/bin/gd2 health --check
      register: takeover_health
      changed_when: false
      until: takeover_health.rc == 0
      retries: 120
      delay: 1
