---
# Installs a new bundle on one peer at a time, and waits for a healthy pool in between. Bricks and mounts keep running.
- name: Upgrade peers
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Check the health of the pool
      ansible.builtin.command: /opt/gd2raft/bin/gd2 health --check
      register: upgrade_before
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Refuse to continue in a pool that is not healthy
      ansible.builtin.assert:
        that: upgrade_before.rc == 0
        fail_msg: >-
          The pool is not healthy, so {{ inventory_hostname }} and the remaining peers were not upgraded.
          {{ [upgrade_before.stdout, upgrade_before.stderr] | select | join("\n") }}
        quiet: true

    - name: Read the feature level of the pool
      ansible.builtin.command: /opt/gd2raft/bin/gd2 --json cluster status
      register: upgrade_status
      changed_when: false
      check_mode: false

    - name: Check which bundle is installed
      ansible.builtin.slurp:
        src: "{{ gd2raft_marker }}"
      register: upgrade_installed
      failed_when: false

    - name: Compute the checksum of the new bundle
      ansible.builtin.stat:
        path: "{{ gd2raft_bundle }}"
      register: upgrade_bundle
      delegate_to: localhost
      become: false

    # A pool supports maintenance from feature level 4 (release 0.6.0) on.
    - name: Decide whether to use maintenance
      ansible.builtin.set_fact:
        upgrade_in_maintenance: >-
          {{ upgrade_bundle.stat.exists and upgrade_bundle.stat.checksum != (upgrade_installed.content | default('') | b64decode)
             and (upgrade_status.stdout | from_json).get('upgrade', {}).get('feature-level', 1) >= 4 }}

    - name: Hand over the duties of this peer's daemon
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: maintenance_enter
      vars:
        gd2raft_keep_bricks: true
      when: upgrade_in_maintenance

    - name: Upgrade this peer
      ansible.builtin.import_role:
        name: gd2raft

    - name: Return this peer to service
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: maintenance_exit
      when: upgrade_in_maintenance

    - name: Wait until the pool is healthy again
      ansible.builtin.command: /opt/gd2raft/bin/gd2 health --check
      register: upgrade_health
      changed_when: false
      until: upgrade_health.rc == 0
      retries: 120
      delay: 1
