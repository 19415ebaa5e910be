---
# Do not change these paths. The systemd unit in the bundle refers to them.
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

gd2raft_is_peer: "{{ inventory_hostname in groups[gd2raft_group] }}"

# The paths that need no quoting in fstab, in a unit or in a shell.
gd2raft_plain_path: ^/[\w/.+,:=@~-]*\Z

# The unit that retries gd2raft_mount at boot, such as mount-mnt-data.service.
gd2raft_mount_unit: "mount{{ gd2raft_mount.path | urlencode | replace('-', '--') | replace('/', '-') | regex_replace('[%~]', ':') }}.service"

# The id of this host's peer (register gd2raft_own_status), and the arguments of `gd2 peer ok-to-stop` and `gd2 peer maintenance PEER enter`.
gd2raft_this_peer: "{{ (gd2raft_own_status.stdout | from_json)['peer-id'] }}"
gd2raft_check_arguments: >-
  {{ (['--accept', gd2raft_accept_offline | join(',')] if gd2raft_accept_offline else [])
     + (['--keep-bricks'] if gd2raft_keep_bricks | bool else []) }}
gd2raft_wait_arguments: ["--wait", "--for", "{{ gd2raft_maintenance_wait }}"]

# What a step takes out of service: this peer, or the zone that plan_steps.yml has chosen. The first host of a zone sends the commands.
# Options must come before these arguments, because a zone may have the name of a keyword.
gd2raft_subject: "{{ ['zone', '--', gd2raft_step_zone] if gd2raft_step_zone | default('') else [gd2raft_this_peer] }}"
gd2raft_sends_commands: "{{ not gd2raft_step_zone | default('') or inventory_hostname == ansible_play_batch[0] }}"

# Maps each zone to its hosts (from gd2raft_zoned_peers), if it has several peers and all of them are in this play.
gd2raft_whole_zones: >-
  {%- set host_of = {} -%}{%- set members = {} -%}{%- set found = {} -%}
  {%- for host in ansible_play_hosts -%}{%- set _ = host_of.update({hostvars[host].gd2raft_peer_id: host}) -%}{%- endfor -%}
  {%- for peer in gd2raft_zoned_peers.stdout | default('[]') | from_json -%}
  {%- set _ = members.setdefault(peer.metadata['_zone'], []).append(host_of.get(peer.id, '')) -%}
  {%- endfor -%}
  {%- for zone, hosts in members | dictsort if hosts | length > 1 and '' not in hosts -%}
  {%- set _ = found.update({zone: hosts | sort}) -%}
  {%- endfor -%}
  {{ found }}

# The steps, each with its hosts and its zone or "". The first host goes alone, so that a bad kernel or bundle harms only one peer.
# Then follow the zones that the pool can spare now or after a wait (from gd2raft_zone_verdicts), and then the other hosts one by one.
gd2raft_planned_steps: >-
  {%- set whole = gd2raft_whole_zones -%}
  {%- set taken = ansible_play_hosts[:1] -%}
  {%- set steps = [{'zone': '', 'hosts': ansible_play_hosts[:1]}] -%}
  {%- for asked in gd2raft_zone_verdicts.results | default([]) if asked.stdout | default('') -%}
  {%- set verdict = asked.stdout | from_json -%}
  {%- set hosts = whole[asked.item] | reject('in', taken) | list -%}
  {%- if (verdict.get('ok') or verdict.get('waiting-helps')) and hosts | length > 1 -%}
  {%- set _ = steps.append({'zone': asked.item, 'hosts': hosts}) -%}{%- set _ = taken.extend(hosts) -%}
  {%- endif -%}
  {%- endfor -%}
  {%- for host in ansible_play_hosts if host not in taken -%}{%- set _ = steps.append({'zone': '', 'hosts': [host]}) -%}{%- endfor -%}
  {{ steps }}

# The findings that stop an upgrade (from gd2raft_health): errors, offline peers, and warnings that gd2raft_old_health did not have.
gd2raft_upgrade_obstacles: >-
  {%- set health = gd2raft_health.stdout | from_json -%}{%- set old = {} -%}{%- set found = [] -%}
  {%- for each in (gd2raft_old_health.stdout | default('{}', true) | from_json).findings | default([]) if each.code != 'PEER_OFFLINE' -%}
  {%- set _ = old.update({each.code ~ ' ' ~ each.about.name | default(''): true}) -%}
  {%- endfor -%}
  {%- for each in health.findings + health.muted | default([]) | selectattr('severity', 'eq', 'error') | list if not health.healthy -%}
  {%- if each.severity == 'error' or (each.severity == 'warning' and each.code ~ ' ' ~ each.about.name | default('') not in old) -%}
  {%- set _ = found.append(each.code ~ ': ' ~ each.what) -%}
  {%- endif -%}
  {%- endfor -%}
  {{ found }}

# The packages whose names depend on the system. Ansible validates the role's variables before packages.yml has detected the system.
gd2raft_families:
  Debian: {client: [glusterfs-client], routes: [iproute2], bundle: [logrotate]}
  RedHat: {client: [glusterfs-fuse], routes: [iproute], bundle: [findutils, gzip, tar, logrotate]}
gd2raft_family: "{{ gd2raft_families[ansible_facts.os_family | default('Debian')] | default(gd2raft_families.Debian) }}"
