---
# Do not change these paths. The systemd unit in the wheel refers to them.
gd2raft_home: /opt/gd2raft
gd2raft_unpacked: /var/cache/gd2raft
gd2raft_configuration: /etc/gd2raft
gd2raft_pid_file: /run/gd2raft.pid
gd2raft_gd2: "{{ gd2raft_home }}/bin/gd2"
gd2raft_joined_file: "{{ gd2raft_configuration }}/join-secret"

# This file records the last bundle that was installed completely. An interrupted installation does not write it.
gd2raft_marker: "{{ gd2raft_home }}/installed-bundle"

# Maps each host that answered to its output of `gd2 cluster status` (gd2raft_status, registered in pool.yml).
gd2raft_statuses: >-
  {%- set found = {} -%}
  {%- for host in ansible_play_hosts if hostvars[host].gd2raft_status.rc | default(1) == 0 -%}
  {%- set _ = found.update({host: hostvars[host].gd2raft_status.stdout | from_json}) -%}
  {%- endfor -%}
  {{ found }}

# The host whose pool the others join, or "" if there is none. It belongs to the largest pool, so that a peer that was offline at first joins the existing pool.
gd2raft_pool_host: >-
  {%- set best = namespace(host="", size=0) -%}
  {%- for host, status in gd2raft_statuses.items() if status.peers | length > best.size -%}
  {%- set best.host = host -%}{%- set best.size = status.peers | length -%}
  {%- endfor -%}
  {{ best.host }}

# The host that runs commands for the pool. Ansible requires a host name even for a skipped task.
gd2raft_asked: "{{ gd2raft_pool_host or inventory_hostname }}"

# Maps each peer id in that pool to the peer's address without the port (from gd2raft_listed). gd2raft_own_id is this host's peer id.
gd2raft_members: >-
  {%- set found = {} -%}
  {%- for peer in (gd2raft_listed.stdout | default('[]')) | from_json -%}
  {%- set _ = found.update({peer.id: peer['peer-addresses'][0] | regex_replace(':[0-9]+$', '')}) -%}
  {%- endfor -%}
  {{ found }}
gd2raft_own_id: "{{ gd2raft_statuses[inventory_hostname]['peer-id'] | default('') }}"

# The hosts of the group that this host's peer sees as online (from gd2raft_listed).
gd2raft_up: >-
  {%- set found = [] -%}
  {%- set online = gd2raft_listed.stdout | default('[]') | from_json | selectattr('online') | map(attribute='id') -%}
  {%- set reached = gd2raft_members | dict2items | selectattr('key', 'in', online) | map(attribute='value') -%}
  {%- for host in groups[gd2raft_group] if hostvars[host].gd2raft_name | default(host) in reached -%}{%- set _ = found.append(host) -%}{%- endfor -%}
  {{ found }}

# The names of all peers in the group, including unreachable ones.
gd2raft_names: >-
  {%- set names = [] -%}
  {%- for host in groups[gd2raft_group] -%}{%- set _ = names.append(hostvars[host].gd2raft_name | default(host)) -%}{%- endfor -%}
  {{ names }}

# The paths that need no quoting in fstab, in a unit or in a shell.
gd2raft_plain_path: ^/[\w/.+,:=@~-]*\Z

# The unit that retries gd2raft_mount at boot, such as mount-mnt-data.service.
gd2raft_mount_unit: "mount{{ gd2raft_mount.path | urlencode | replace('-', '--') | replace('/', '-') | regex_replace('[%~]', ':') }}.service"

# The id of this host's peer (register gd2raft_own_status), and the arguments of `gd2 peer ok-to-stop` and `gd2 peer maintenance PEER enter`.
gd2raft_this_peer: "{{ (gd2raft_own_status.stdout | from_json)['peer-id'] }}"
gd2raft_stop_arguments: >-
  {{ ['--wait', 'for', gd2raft_maintenance_wait]
     + (['accept', gd2raft_accept_offline | join(',')] if gd2raft_accept_offline else [])
     + (['keep-bricks'] if gd2raft_keep_bricks | bool else []) }}

# The packages whose names depend on the system. Ansible validates the role's variables before packages.yml has detected the system.
gd2raft_families:
  Debian: {client: [glusterfs-client], bundle: [python3-venv, logrotate]}
  RedHat: {client: [glusterfs-fuse], bundle: ["{{ gd2raft_rpm_python }}", diffutils, tar, logrotate]}
gd2raft_family: "{{ gd2raft_families[ansible_facts.os_family | default('Debian')] | default(gd2raft_families.Debian) }}"
