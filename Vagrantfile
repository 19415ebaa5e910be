# frozen_string_literal: true

# Defines four Debian 12 virtual machines: three peers, each with a disk for bricks, and a client that mounts their volume.
# `./dev bundle && vagrant up` creates them and then runs docs/deploy/site.yml, which requires ansible-core on the host.
# `vagrant provision` runs the playbook again. docs/deploy/README.md lists the limits of its tests.

# The last machine runs the playbook for all of them, so libvirt must not start them in parallel.
ENV['VAGRANT_NO_PARALLEL'] = 'yes'

PEERS = 3
NETWORK = '192.168.56' # VirtualBox allows host-only networks in 192.168.56.0/21 without further configuration
DISK_GIB = 10
PEER_MIB = 1024
CLIENT_MIB = 512

peers = (1..PEERS).map { |n| ["peer#{n}", "#{NETWORK}.#{10 + n}"] }.to_h
clients = { 'client' => "#{NETWORK}.20" }
machines = peers.merge(clients)

# Providers differ in how they create the disk for bricks, and in its device name.
def disk_of_bricks(machine, name)
  machine.vm.provider(:libvirt) { |virtual| virtual.storage :file, size: "#{DISK_GIB}G", bus: 'virtio', device: 'vdb' }
  machine.vm.provider(:virtualbox) { |_, override| override.vm.disk :disk, name: "bricks-#{name}", size: "#{DISK_GIB}GB" }
end

DISKS = { libvirt: '/dev/vdb', virtualbox: '/dev/sdb' }.freeze

def memory(machine, mib)
  DISKS.each_key { |provider| machine.vm.provider(provider) { |virtual| virtual.memory = mib } }
end

# The pool uses host names, so every machine must be able to resolve every peer.
def names(machine, known)
  lines = known.map { |name, address| "#{address} #{name}" }.join('\n')
  machine.vm.provision :shell, inline: <<~SHELL
    sed -i '/^127.0.1.1/d; /# gd2raft$/d' /etc/hosts
    printf '#{lines}\\n' | sed 's/$/ # gd2raft/' >> /etc/hosts
  SHELL
end

def play(machine, groups)
  DISKS.each do |provider, disk|
    machine.vm.provider(provider) do |_, override|
      override.vm.provision :ansible do |ansible|
        ansible.playbook = 'docs/deploy/site.yml'
        ansible.compatibility_mode = '2.0'
        ansible.limit = 'all'
        ansible.groups = groups
        ansible.extra_vars = {
          gd2raft_brick_disk: disk,
          gd2raft_volumes: [{ name: 'data', kind: 'replica 3' }],
          gd2raft_mounts: [{ volume: 'data', path: '/mnt/data' }]
        }
      end
    end
  end
end

Vagrant.configure('2') do |config|
  config.vm.box = 'debian/bookworm64'
  config.vm.synced_folder '.', '/vagrant', disabled: true

  machines.each_with_index do |(name, address), index|
    config.vm.define name do |machine|
      machine.vm.hostname = name
      machine.vm.network :private_network, ip: address
      memory(machine, peers.key?(name) ? PEER_MIB : CLIENT_MIB)
      disk_of_bricks(machine, name) if peers.key?(name)
      names(machine, machines)
      # Run the playbook for all machines once the last one is up.
      play(machine, 'gd2raft_peers' => peers.keys, 'gd2raft_clients' => clients.keys) if index == machines.size - 1
    end
  end
end
