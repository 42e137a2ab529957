{{- include "lockstep.addDefaults" . }}
{{- $name := include "lockstep.name" . }}
{{- $labels := include "lockstep.labels" . | fromYaml }}
{{- if .Values.podMonitor.enabled }}
{{- $endpoint := deepCopy .Values.podMonitor.endpoint }}
{{- /* The alerts expect this job name. A pod's address changes, and may pass to a pod of another site. */}}
{{- $relabelings := list (dict "targetLabel" "job" "replacement" "clusterd") (dict "targetLabel" "instance" "sourceLabels" (list "__meta_kubernetes_namespace" "__meta_kubernetes_pod_name") "separator" "/") }}
{{- $endpoint = set $endpoint "relabelings" (concat $relabelings ($endpoint.relabelings | default list)) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  labels: {{ merge (dict) $labels .Values.podMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  podMetricsEndpoints:
    - {{ merge $endpoint (dict "port" "http" "scheme" (hasSuffix "SSL" .Values.protocol | ternary "https" "http")) | toJson }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  labels: {{ merge (dict) $labels .Values.prometheusRule.labels | toJson }}
spec: {{- .Files.Get "alerts.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
