# Scrapes the healthy instances of the service web. The machine's resolver must forward to the agent.
#
# An instance that is down disappears from the targets, so to alert on `up == 0`, use the templates
# in ../render instead.
scrape_configs:
  - job_name: web
    dns_sd_configs:
      - names: [_web._tcp.service.serf]
        refresh_interval: 5s
