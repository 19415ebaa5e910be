# A minimal configuration. Put alerts.yml, ca.pem and prometheus.token (see docs/scripting.md) in
# the same directory, and list your peers as targets.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: gd2raft
    scrape_interval: 15s
    scheme: https
    tls_config: {ca_file: ca.pem}
    authorization: {credentials_file: prometheus.token}
    static_configs:
      - targets: ["node1:24007", "node2:24007", "node3:24007"]
