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

- name: Install Debian packages
  ansible.builtin.apt:
    name: "{{ gd2raft_packages }}"
    install_recommends: false
    cache_valid_time: "{{ gd2raft_packages_age }}"

- name: Install the daemon
  ansible.builtin.include_tasks: daemon.yml
