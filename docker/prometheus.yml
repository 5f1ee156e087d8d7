global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: etcd
    static_configs:
      - targets: ["etcd1:2381", "etcd2:2381", "etcd3:2381"]
    relabel_configs:
      # Label each instance with its client port.
      - source_labels: [__address__]
        regex: (.*):2381
        replacement: $1:2379
        target_label: instance
  - job_name: haproxy
    static_configs:
      - targets: ["haproxy:8404"]
  - job_name: prometheus
    static_configs:
      - targets: ["localhost:9090"]
