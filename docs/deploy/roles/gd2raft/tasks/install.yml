---
- name: Check that the bundle exists
  ansible.builtin.assert:
    that: gd2raft_bundle is file
    fail_msg: >-
      gd2raft_bundle is '{{ gd2raft_bundle }}', which is not a file on the control machine. Build a bundle with ./dev bundle, or set
      gd2raft_bundle to an existing one.
    quiet: true

- name: Install system packages
  ansible.builtin.import_tasks: packages.yml
  vars:
    gd2raft_wanted_packages: "{{ gd2raft_packages }}"

- name: Install the daemon
  ansible.builtin.include_tasks: daemon.yml
