# Starts a single-node Kubernetes on a machine of systemd_machine.py. Never run it anywhere else.
# The arguments are the directories of Kubernetes and the container runtime, and the node's address.
set -eu
kubernetes=$1 runtime=$2 address=$3
api=10.96.0.1 pods=10.88.0
grep -qz '^container=rig$' /proc/1/environ

ln -sf "$kubernetes"/{etcd,kube*} "$runtime"/usr/{bin,sbin}/* /usr/local/bin
: > /etc/resolv.conf
mkdir -p /etc/lab/cni /root/.kube
cd /etc/lab

# The root is an overlay, which cannot hold the overlays of containers.
for directory in /var/lib/containerd /var/lib/kubelet; do
    mkdir -p $directory
    mount -t tmpfs tmpfs $directory
done
mount -o remount,rw /sys/fs/cgroup
while IFS=: read -r _ controllers _; do
    directory=/sys/fs/cgroup/${controllers#name=}
    if mountpoint -q "$directory"; then continue; fi
    [ ! -L "$directory" ] || rm "$directory"
    mkdir -p "$directory"
    mount -t cgroup -o "$controllers" cgroup "$directory"
done < /proc/self/cgroup

# The kubelet requires these values, but the kernel is shared and must not be changed.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" > "$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
# The network settings belong to the machine's own namespace.
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,rw /proc/sys/net
mount --make-rshared /

# There is no kube-proxy, so the node itself has the address of the API's Service.
ip link add cni0 address 02:00:0a:58:00:01 up type bridge
ip address add $pods.1/24 dev cni0
ip address add $api/32 dev cni0
cat > cni/lab.conflist << END
{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "cni0", "ipam": {
  "type": "host-local", "subnet": "$pods.0/24", "routes": [{"dst": "$api/32", "gw": "$pods.1"}]}}]}
END

token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" > tokens.csv
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab \
    -addext "subjectAltName=IP:$api" -keyout api.key -out api.crt
cat > /root/.kube/config << END
apiVersion: v1
kind: Config
current-context: lab
clusters: [{name: lab, cluster: {server: "https://$api", certificate-authority: /etc/lab/api.crt}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: lab, context: {cluster: lab, user: admin}}]
END
cat > containerd.toml << END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "lab.invalid/busybox:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$runtime/usr/lib/cni", conf_dir = "/etc/lab/cni"}
END
# Only the hosts of the rig can reach this kubelet.
cat > kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
failSwapOn: false
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
volumeStatsAggPeriod: 5s
END

start() {
    systemd-run --unit "lab-$1" --same-dir -p Restart=always -p RestartSec=3 -p TasksMax=infinity \
        -p KillMode=process -p KillSignal=SIGKILL -p "StandardOutput=append:/var/log/$1.log" "$@"
}
config=--kubeconfig=/root/.kube/config
start containerd --config containerd.toml
start etcd --data-dir /etc/lab/etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$address" --secure-port 443 \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv \
    --service-account-key-file api.crt --service-account-signing-key-file api.key \
    --service-account-issuer https://$api --service-cluster-ip-range ${api%.1}.0/24 \
    --authorization-mode RBAC --kubelet-preferred-address-types InternalIP
timeout 200 sh -c 'until kubectl get --raw /readyz > /dev/null 2>&1; do sleep 2; done'
start kube-controller-manager $config --leader-elect=false --secure-port 0 --root-ca-file api.crt \
    --service-account-private-key-file api.key --node-monitor-grace-period 10m
start kube-scheduler $config --leader-elect=false --secure-port 0
start kubelet $config --config kubelet.yaml --node-ip "$address"
