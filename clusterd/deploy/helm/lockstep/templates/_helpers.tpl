{{/* helm upgrade --reuse-values takes the defaults of the previous chart, which lack the newer keys. */}}
{{- define "lockstep.addDefaults" -}}
{{- range $key, $default := dict "failover" (dict "witness" dict) "dnsCacheSeconds" 30 "roll" (dict "hook" true) "podMonitor" dict "prometheusRule" dict }}
{{- if not (hasKey $.Values $key) }}{{ $_ := set $.Values $key $default }}{{ end }}
{{- end }}
{{- end }}

{{- define "lockstep.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "lockstep.labels" -}}
{app.kubernetes.io/name: lockstep, app.kubernetes.io/instance: {{ include "lockstep.name" . | quote }}}
{{- end }}

{{- define "lockstep.image" -}}
{{ .Values.image | default (.Values.global | default dict).image | required "set image to one built from clusterd/deploy/Dockerfile" }}
{{- end }}

{{- define "lockstep.probe" -}}
{path: {{ .path }}, port: http, scheme: {{ hasSuffix "SSL" .protocol | ternary "HTTPS" "HTTP" }}}
{{- end }}

{{- define "lockstep.podSecurity" -}}
{runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
{{- end }}

{{- define "lockstep.containerSecurity" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* The value listeners, with defaults and with a name that Kubernetes accepts for each port. */}}
{{- define "lockstep.listeners" -}}
{{- $taken := list "kafka" "peer" "nats" "http" "9092" "9192" "4222" "8080" (lower .Values.protocol | replace "_" "-") }}
{{- $all := list }}
{{- range .Values.listeners }}
{{- $portName := lower .name | replace "_" "-" }}
{{- if or (has $portName $taken) (has (print .port) $taken) }}
{{- fail (printf "listeners: %s on port %v needs a name and a port that are not among %s" .name .port (join ", " $taken)) }}
{{- end }}
{{- $taken = concat $taken (list $portName (print .port)) }}
{{- $all = append $all (merge (dict "portName" $portName) . (dict "protocol" $.Values.protocol)) }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* The Secrets and ConfigMaps that a node reads only when it starts. A change in one of them outdates the pods. */}}
{{- define "lockstep.settings" -}}
{{- $v := .Values }}
{{- $all := list }}
{{- range compact (list $v.configSecret $v.etcd.loginSecret $v.failover.witness.loginSecret) }}{{ $all = append $all (print "secrets/" .) }}{{ end }}
{{- $references := $v.envFrom | default list }}
{{- range $v.env }}{{ $references = append $references (.valueFrom | default dict) }}{{ end }}
{{- range $references }}
{{- with .secretRef | default .secretKeyRef }}{{ $all = append $all (print "secrets/" .name) }}{{ end }}
{{- with .configMapRef | default .configMapKeyRef }}{{ $all = append $all (print "configmaps/" .name) }}{{ end }}
{{- end }}
{{- uniq $all | sortAlpha | join " " }}
{{- end }}
