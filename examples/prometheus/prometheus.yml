# Prometheus on lb-1 of docs/production.md.
# The rules need both intervals to be at most one minute. Shorter ones make the alerts fire sooner.
global: {scrape_interval: 10s, evaluation_interval: 10s}
rule_files:
  # After `make install`, this is under /usr/local/share.
  - /usr/share/cserf/serf.rules.yml
scrape_configs:
  # The rules take each job for one cluster. Every agent reports its own view, so list them all.
  - job_name: serf
    static_configs:
      - targets: ["127.0.0.1:7374", "10.0.0.2:7374", "10.0.0.3:7374"]
