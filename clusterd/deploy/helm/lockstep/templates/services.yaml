{{- $name := include "lockstep.name" . }}
{{- $listeners := include "lockstep.listeners" . | fromYamlArray }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name | quote }}
  labels: {{ include "lockstep.labels" . }}
spec:
  selector: {{ include "lockstep.labels" . }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 8080}
    {{- range $listeners }}
    - {name: {{ .portName | quote }}, port: {{ .port }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ include "lockstep.labels" . }}
spec:
  clusterIP: None
  # A node becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector: {{ include "lockstep.labels" . }}
  ports:
    - {name: kafka, port: 9092}
    - {name: peer, port: 9192}
    - {name: nats, port: 4222}
    - {name: http, port: 8080}
    {{- range $listeners }}
    - {name: {{ .portName | quote }}, port: {{ .port }}}
    {{- end }}
{{- with .Values.podServices }}
{{- if .enabled }}
{{- $services := . }}
{{- $ports := dict "kafka" 9092 "nats" 4222 "http" 8080 }}
{{- range $listeners }}{{ $ports = set $ports .portName .port }}{{ end }}
{{- range $port, $_ := .nodePorts }}
{{- if not (has $port $services.ports) }}{{ fail (printf "podServices.nodePorts has %s: add it to podServices.ports, or remove it" $port) }}{{ end }}
{{- end }}
{{- range $id := untilStep 1 (add1 $.Values.nodes | int) 1 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $id }}
  labels: {{ include "lockstep.labels" $ }}
  annotations: {{ toJson $services.annotations | replace "$(NODE_ID)" (print $id) }}
spec:
  type: {{ $services.type }}
  {{- with $services.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  # A node leads partitions before it is ready, and while it stops.
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $id }}}
  ports:
    {{- range $services.ports }}
    - name: {{ quote . }}
      port: {{ get $ports . | required (printf "podServices.ports has %s: use one of %s" . (keys $ports | sortAlpha | join ", ")) }}
      {{- with get $services.nodePorts . }}
      nodePort: {{ replace "$(NODE_ID)" (print $id) . }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
