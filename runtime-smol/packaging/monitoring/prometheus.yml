# Settings for a Prometheus that watches one `lode server`. Copy what you need into yours.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each store. The alert for a server that is down looks at the jobs whose names begin with `lode`.
  - job_name: lode
    # The id and the secret of: lode key create prometheus --metrics
    basic_auth:
      username: KEY_ID
      password_file: lode.secret
    static_configs:
      # The console address of each server.
      - targets: ["127.0.0.1:9001"]
