---
# Sets up gd2raft_mount as docs/operate/clients.md describes.
- name: Create the mount point
  ansible.builtin.command: # The file module would fail to change the mode of an immutable directory.
    cmd: install --directory {{ gd2raft_mount.path }}
    creates: "{{ gd2raft_mount.path }}"
  when: gd2raft_mount.path not in gd2raft_mounted.stdout_lines

# Some file systems and most containers do not support this, which is no reason to leave the volume unmounted.
- name: Forbid writes below the mount point
  ansible.builtin.command:
    argv: [unshare, --mount, --propagation, private, sh, -s, "{{ gd2raft_mount.path }}"]
    stdin: "{{ lookup('ansible.builtin.file', 'protect-mount-point.sh') }}"
  register: gd2raft_protected
  changed_when: gd2raft_protected.stdout == 'changed'
  failed_when: false

- name: Warn about a mount point that stays writable
  ansible.builtin.debug:
    msg: "WARNING: Programs can write to {{ gd2raft_mount.path }} while the volume is not mounted. {{ gd2raft_protected.stderr }}"
  when: gd2raft_protected.rc | default(0) != 0

- name: Ask the peers for the volume's mount options
  ansible.builtin.command:
    argv: ["{{ gd2raft_gd2 }}", --json, volume, mount-line, "{{ gd2raft_mount.volume | regex_replace('^/?(snaps/[^/]+/)?([^/]+).*', '\\2') }}"]
  delegate_to: "{{ item }}"
  loop: "{{ groups[gd2raft_group][:3] }}"
  register: gd2raft_lines
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

- name: Add the mount to fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^\S+\s+{{ gd2raft_mount.path | regex_escape }}\s
    line: >-
      {{ 'localhost' if gd2raft_is_peer else gd2raft_names | first }}:/{{ gd2raft_mount.volume }} {{ gd2raft_mount.path }} glusterfs
      {{ ['defaults,_netdev', gd2raft_needed, '' if gd2raft_is_peer else gd2raft_backups, gd2raft_mount.options | default('')] | select | join(',') }} 0 0
  when: gd2raft_answers | length > 0 or not ansible_check_mode # In check mode, the volume may not exist yet.
  vars:
    gd2raft_answers: "{{ gd2raft_lines.results | selectattr('rc', 'defined') | selectattr('rc', '==', 0) | list }}"
    gd2raft_needed: >-
      {{ (gd2raft_answers[0].stdout | from_json).options | join(',') if gd2raft_answers
         else undef(hint='No peer answered `gd2 volume mount-line`. Check that the peers run and that the volume exists.') }}
    gd2raft_backups: "{{ 'backup-volfile-servers=' ~ (gd2raft_names[1:] | join(':')) if gd2raft_names[1:] else '' }}"

- name: Retry the mount at boot until the peers are up
  when: gd2raft_systemd.stat.exists
  block:
    - name: Write the unit that retries the mount
      ansible.builtin.template:
        src: mount.service.j2
        dest: /etc/systemd/system/{{ gd2raft_mount_unit }}
        mode: "0644"
      register: gd2raft_unit

    - name: Enable the unit that retries the mount
      ansible.builtin.systemd_service:
        name: "{{ gd2raft_mount_unit }}"
        enabled: "{{ 'noauto' not in gd2raft_mount.options | default('') | split(',') }}"
        daemon_reload: true
      when: not (ansible_check_mode and gd2raft_unit is changed)

- name: Mount the volume
  ansible.builtin.command: mount {{ gd2raft_mount.path }} # noqa: command-instead-of-module (ansible-core has no mount module)
  register: gd2raft_mounting
  changed_when: true
  failed_when: gd2raft_mounting.rc != 0 and 'already mounted' not in gd2raft_mounting.stderr # The unit may have been faster.
  when: gd2raft_mount.path not in gd2raft_mounted.stdout_lines
