# The series that gluster-prometheus exports, with the values of those that tell a state or a count.
set -e
{
    printf '[globals]\nglusterd-dir = "/var/lib/glusterd"\nport = 9713\nmetrics-path = "/metrics"\n'
    printf 'log-dir = "/run"\nlog-file = "exporter.log"\nlog-level = "info"\n'
    for name in peer_counts peer_info brick brick_status volume_{counts,status,heal,profile}; do
        printf '[collectors.gluster_%s]\nname = "gluster_%s"\nsync-interval = 60\n' $name $name
    done
} > /run/exporter.toml
gluster-exporter --config /run/exporter.toml &
trap "kill $!" EXIT
sleep 20
curl -sSf --noproxy '*' http://127.0.0.1:9713/metrics > /run/metrics
grep -q '^gluster_volume_up' /run/metrics
grep ^gluster_ /run/metrics | sed -E '
    /^gluster_volume_profile/s/\{.*//
    /^\w+_(up|count|status|connected)\{/!s/\} .*/}/
    s/pid="[0-9]+"/pid/' | sort -u
