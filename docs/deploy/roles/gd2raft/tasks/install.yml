---
- name: Check that the bundle exists
  ansible.builtin.assert:
    that: gd2raft_bundle is file
    fail_msg: >-
      gd2raft_bundle is '{{ gd2raft_bundle }}', which is not a file on the control machine. Build a bundle with ./dev bundle, or set
      gd2raft_bundle to an existing one.
    quiet: true

# Do this before glusterfs-server is installed, because both daemons use port 24007. Units and fstab entries that depend on glusterd.service then get gd2raft.
- name: Point glusterd.service at gd2raft
  ansible.builtin.file:
    src: /usr/local/lib/systemd/system/gd2raft-as-glusterd.service
    dest: /etc/systemd/system/glusterd.service
    state: link
    follow: false
    force: true

- name: Install system packages
  ansible.builtin.import_tasks: packages.yml
  vars:
    gd2raft_wanted_packages: "{{ gd2raft_packages }}"

- name: Install the daemon
  ansible.builtin.include_tasks: daemon.yml
