---
# Fixed: the unit that comes with the wheel names these.
gd2raft_home: /opt/gd2raft
gd2raft_unpacked: /var/cache/gd2raft
gd2raft_configuration: /etc/gd2raft
gd2raft_pid_file: /run/gd2raft.pid
gd2raft_gd2: "{{ gd2raft_home }}/bin/gd2"
gd2raft_joined_file: "{{ gd2raft_configuration }}/join-secret"

# Which bundle was installed to its end; an installation that was cut short has none.
gd2raft_marker: "{{ gd2raft_home }}/installed-bundle"

# {host: what `gd2 cluster status` said there}, of the hosts that answered (register gd2raft_status of pool.yml).
gd2raft_statuses: >-
  {%- set found = {} -%}
  {%- for host in ansible_play_hosts if hostvars[host].gd2raft_status.rc | default(1) == 0 -%}
  {%- set _ = found.update({host: hostvars[host].gd2raft_status.stdout | from_json}) -%}
  {%- endfor -%}
  {{ found }}

# The peer whose pool the others join, "" for none: one of the largest pool, so that a peer which was down at first joins instead of being joined.
gd2raft_pool_host: >-
  {%- set best = namespace(host="", size=0) -%}
  {%- for host, status in gd2raft_statuses.items() if status.peers | length > best.size -%}
  {%- set best.host = host -%}{%- set best.size = status.peers | length -%}
  {%- endfor -%}
  {{ best.host }}

# Where its commands are run: Ansible wants a name even for what is not run.
gd2raft_asked: "{{ gd2raft_pool_host or inventory_hostname }}"

# {peer id: where the others reach it} in that pool (register gd2raft_listed), and the id of this host's peer. Without the port.
gd2raft_members: >-
  {%- set found = {} -%}
  {%- for peer in (gd2raft_listed.stdout | default('[]')) | from_json -%}
  {%- set _ = found.update({peer.id: peer['peer-addresses'][0] | regex_replace(':[0-9]+$', '')}) -%}
  {%- endfor -%}
  {{ found }}
gd2raft_own_id: "{{ gd2raft_statuses[inventory_hostname]['peer-id'] | default('') }}"

# Hosts of the group whose peer is up, as this host's peer sees it (register gd2raft_listed).
gd2raft_up: >-
  {%- set found = [] -%}
  {%- set online = gd2raft_listed.stdout | default('[]') | from_json | selectattr('online') | map(attribute='id') -%}
  {%- set reached = gd2raft_members | dict2items | selectattr('key', 'in', online) | map(attribute='value') -%}
  {%- for host in groups[gd2raft_group] if hostvars[host].gd2raft_name | default(host) in reached -%}{%- set _ = found.append(host) -%}{%- endfor -%}
  {{ found }}

# Names of all peers of the group, reachable now or not.
gd2raft_names: >-
  {%- set names = [] -%}
  {%- for host in groups[gd2raft_group] -%}{%- set _ = names.append(hostvars[host].gd2raft_name | default(host)) -%}{%- endfor -%}
  {{ names }}

# The id of this host's peer (register gd2raft_own_status), and the arguments of `gd2 peer ok-to-stop` and `gd2 peer maintenance PEER enter`.
gd2raft_this_peer: "{{ (gd2raft_own_status.stdout | from_json)['peer-id'] }}"
gd2raft_stop_arguments: >-
  {{ ['--wait', 'for', gd2raft_maintenance_wait]
     + (['accept', gd2raft_accept_offline | join(',')] if gd2raft_accept_offline else [])
     + (['keep-bricks'] if gd2raft_keep_bricks | bool else []) }}
