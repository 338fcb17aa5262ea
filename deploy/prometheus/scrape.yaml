# A whole prometheus.yml, or two sections for yours.
rule_files:
  - /usr/share/atoll/prometheus/alerts.yaml

scrape_configs:
  # One job for each cluster, named atoll or atoll-SOMETHING-nodes, with all nodes. They need operations.listen: ":5200".
  - job_name: atoll
    scrape_interval: 30s
    static_configs:
      - targets: [n1.example.net:5200, n2.example.net:5200, n3.example.net:5200]
  # Edges, if you have any, in a job with another name. They need --metrics-listen :5301.
  # - job_name: atoll-edges
  #   static_configs:
  #     - targets: [host1.example.net:5301, host2.example.net:5301]
