# Scrapes a yr cluster. List every node: each has its own metrics.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: yr
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/yr-ca.crt # a copy of tls/ca.crt in a node's data directory
    authorization:
      credentials_file: /etc/prometheus/yr-token
    static_configs:
      - targets: ["node-a:22773", "node-b:22773"]
