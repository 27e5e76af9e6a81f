# Scrapes a whole grid through one node. Open its endpoint and save the token next to this file:
#   (umask 077; roost serve prometheus on --json | jq -r .token > roost.token)
scrape_configs:
  - job_name: roost
    scrape_interval: 15s
    authorization:
      credentials_file: roost.token
    static_configs:
      - targets: ['127.0.0.1:9667']
