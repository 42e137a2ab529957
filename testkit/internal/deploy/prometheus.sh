# Starts Prometheus as its operator would, from the PodMonitor and the PrometheusRule of the site east.
kubectl get prometheusrule east -o json | jq .spec >rules.json
kubectl get podmonitor east -o json | jq --arg dir "$PWD" '.spec.podMetricsEndpoints[0] | {
  global: {scrape_interval: "5s", evaluation_interval: "5s"}, rule_files: ["rules.json"],
  scrape_configs: [{job_name: "pods", scheme, kubernetes_sd_configs: [{role: "pod", kubeconfig_file: "\($dir)/kubeconfig"}],
    basic_auth: {username: "admin", password_file: "admin.password"}, tls_config: {ca_file: "ca.pem", server_name: "east"},
    relabel_configs: ([{action: "keep", source_labels: ["__meta_kubernetes_pod_label_app_kubernetes_io_name", "__meta_kubernetes_pod_container_port_name"], regex: "lockstep;\(.port)"}]
      + (.relabelings | map(with_entries(.key |= gsub("L"; "_l")))))}]}' >prometheus.json
start prometheus --config.file prometheus.json --storage.tsdb.path tsdb --web.listen-address 127.0.0.1:9090

# alerts prints each alert that is firing or pending. How full this machine's disk is does not count.
alerts() {
  curl -sSf 127.0.0.1:9090/api/v1/alerts | jq -r '[.data.alerts[] | select(.labels.alertname != "VolumeFillingUp")
    | "\(.labels.alertname)/\(.labels.cluster_id)/\(.state)"] | unique | join(" ")'
}

# panels TYPE prints the title of each panel of that type, and what Grafana would show for each series.
panels() {
  local title legend query
  jq -r --arg type "$1" '.panels[] | select(.type == $type) | .title as $title | .targets[]
    | [$title, .legendFormat // "{{value}}", (.expr | gsub("\\$cluster_id"; ".*") | gsub("\\$__rate_interval"; "1m"))] | join("\t")' clusterd/metrics/dashboard.json |
    while IFS=$'\t' read -r title legend query; do
      curl -sSf 127.0.0.1:9090/api/v1/query --data-urlencode "query=$query" | jq -r --arg title "$title" --arg legend "$legend" '[.data.result[]
        | select(.value[1] != "NaN") | (.metric + {value: .value[1]}) as $labels | $legend | gsub("{{(?<name>\\w+)}}"; $labels[.name] // "") | rtrimstr(" ")]
        | "\($title) = \(if . == [] then "NO VALUE" else sort | join(", ") end)"'
    done
}
tiles() { panels stat | sed 's/.* = //' | paste -sd';'; }

# state NAME ALERTS TILES waits until exactly those alerts are active, and the tiles show exactly those values.
state() {
  step "monitoring: $1"
  eventually 120 "^$3\$" tiles
  sleep 10 # two evaluations of the rules
  eventually 400 "^$2\$" alerts
  expect "^$3\$" tiles
  panels stat
  echo "Alerts = $(alerts)"
}
