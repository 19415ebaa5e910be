# A minimal configuration. Put alerts.yml in the same directory, and list your peers as targets.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: gd2raft
    scrape_interval: 15s
    static_configs:
      - targets: ["node1:24007", "node2:24007", "node3:24007"]
