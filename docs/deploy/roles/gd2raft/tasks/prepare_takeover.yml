---
# Installs and configures gd2raft on a peer that runs glusterd. It does not change glusterd or its packages, and it starts nothing.
# `gd2 takeover run` starts the daemon later.
- name: Check that the bundle exists
  ansible.builtin.assert:
    that: gd2raft_bundle is file
    fail_msg: >-
      gd2raft_bundle is '{{ gd2raft_bundle }}', which is not a file on the control machine. Build a bundle with ./dev bundle, or set
      gd2raft_bundle to an existing one.
    quiet: true

- name: Install the system packages that the daemon needs
  ansible.builtin.import_tasks: packages.yml
  vars:
    gd2raft_wanted_packages: "{{ gd2raft_family.bundle }}"

- name: Install the daemon
  ansible.builtin.include_tasks: daemon.yml

- name: Configure the daemon
  ansible.builtin.include_tasks: configure.yml
