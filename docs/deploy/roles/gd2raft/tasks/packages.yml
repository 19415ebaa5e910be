---
# Installs the packages in gd2raft_wanted_packages with the system's package manager.
- name: Detect the operating system
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", distribution]
  when: ansible_facts.os_family is not defined

- name: Refuse an unsupported operating system
  ansible.builtin.fail:
    msg: The role supports the Debian and RedHat families, but this host runs {{ ansible_facts.distribution }}. Install the bundle by hand.
  when: ansible_facts.os_family not in gd2raft_families

- name: Install packages with apt
  ansible.builtin.apt:
    name: "{{ gd2raft_wanted_packages }}"
    install_recommends: false
    cache_valid_time: "{{ gd2raft_packages_age }}"
  when: ansible_facts.os_family == "Debian"

- name: Install packages with dnf
  ansible.builtin.dnf:
    name: "{{ gd2raft_wanted_packages }}"
    install_weak_deps: false
  when: ansible_facts.os_family == "RedHat"
