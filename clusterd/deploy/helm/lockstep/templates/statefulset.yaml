{{- include "lockstep.addDefaults" . }}
{{- $name := include "lockstep.name" . }}
{{- $v := .Values }}
{{- if not (or $v.insecure (and $v.peerTLSSecret $v.configSecret)) }}
{{- fail "set peerTLSSecret and configSecret, or for a trial insecure=true and protocol=PLAINTEXT" }}
{{- end }}
{{- if not (or $v.configSecret (eq $v.protocol "PLAINTEXT")) }}
{{- fail (printf "protocol %s needs configSecret with its certificates and users; for a trial set protocol=PLAINTEXT" $v.protocol) }}
{{- end }}
{{- $cluster := required "set clusterId to the site's name" $v.clusterId }}
{{- $host := printf "%s-$(NODE_ID).%s-nodes.%s.svc" $name $name .Release.Namespace }}
{{- $secrets := dict "config" $v.configSecret "mirrors" $v.mirrorSecret "peer" $v.peerTLSSecret "etcd" $v.etcd.tlsSecret "etcd-login" $v.etcd.loginSecret }}
{{- $witness := $v.failover.witness }}
{{- $secrets = merge $secrets (dict "witness-etcd" $witness.tlsSecret "witness-etcd-login" $witness.loginSecret) }}
{{- $listeners := include "lockstep.listeners" . | fromYamlArray }}
{{- if and (or $witness.endpoints $v.failover.serviceListener) (not $v.failover.mirror) }}
{{- fail "failover.witness and failover.serviceListener need failover.mirror: name the mirror that fails over, such as dr" }}
{{- end }}
{{- with $v.failover.serviceListener }}
{{- $names := list }}
{{- range $listeners }}{{ $names = append $names (upper .name) }}{{ end }}
{{- if not (has (upper .) $names) }}
{{- fail (printf "failover.serviceListener %s is not in listeners: add it there with a port" .) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  labels: {{ include "lockstep.labels" . }}
  annotations:
    lockstep/settings: {{ include "lockstep.settings" . | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $v.nodes }}
  ordinals: {start: 1}
  # After an outage no node is ready until several are up.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and with this policy it replaces a pod while another is down.
  # The Job in roll.yaml evicts the pods instead. The null removes the default that Kubernetes added to an earlier release.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 5
  selector:
    matchLabels: {{ include "lockstep.labels" . }}
  template:
    metadata:
      labels: {{ include "lockstep.labels" . }}
      annotations: {{ toJson $v.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      # Service links could define KAFKA_* and LOCKSTEP_* variables, which clusterd reads as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      imagePullSecrets: {{ toJson $v.imagePullSecrets }}
      nodeSelector: {{ toJson $v.nodeSelector }}
      tolerations: {{ toJson $v.tolerations }}
      securityContext: {{ include "lockstep.podSecurity" . }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "lockstep.labels" . }}
      {{- if $v.oneNodePerHost }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "lockstep.labels" . }}
      {{- end }}
      {{- with $v.dnsCacheSeconds }}
      # A new pod has a new address. If it led partitions at once, clients and mirrors would still connect to the old one.
      # The added seconds are for Kubernetes to publish the address. A restarted container keeps its address and does not wait.
      initContainers:
        - name: wait-for-dns
          image: {{ include "lockstep.image" $ | quote }}
          command: [sh, -c, "trap exit TERM; sleep {{ add . 3 }} & wait"]
          resources: {{ toJson $v.resources }}
          securityContext: {{ include "lockstep.containerSecurity" $ }}
      {{- end }}
      containers:
        - name: clusterd
          image: {{ include "lockstep.image" . | quote }}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            {{- with $v.rackLabel }}
            - name: RACK
              valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" . | quote }}}}
            {{- end }}
            {{- with $v.etcd.loginSecret }}
            - name: ETCD_LOGIN
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
            {{- end }}
            {{- with $witness.loginSecret }}
            - name: WITNESS_LOGIN
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
            {{- end }}
            {{- range $v.env }}
            {{- if or (has .name (list "NODE_ID" "RACK" "ETCD_LOGIN")) (and $witness.loginSecret (eq .name "WITNESS_LOGIN")) }}
            {{- fail (printf "env: the chart sets %s itself; remove it" .name) }}
            {{- end }}
            - {{ toJson . }}
            {{- end }}
          envFrom: {{ toJson $v.envFrom }}
          args:
            - serve
            - {{ print "--cluster-id=" $cluster | quote }}
            - --node-id=$(NODE_ID)
            - --data-dir=/var/lib/lockstep/data
            - {{ join "," $v.etcd.endpoints | required "set etcd.endpoints to the client URLs of your etcd" | print "--etcd=" | quote }}
            - {{ $v.etcd.prefix | default (print "/lockstep/" $cluster) | print "--etcd-prefix=" | quote }}
            - --kafka-listen={{ $v.protocol }}://0.0.0.0:9092
            - --http-listen={{ if ne $v.protocol "PLAINTEXT" }}{{ $v.protocol }}://{{ end }}0.0.0.0:8080
            - {{ $v.advertise | default $host | print "--advertise=" | quote }}
            {{- $protocols := list }}
            {{- range $listeners }}
            - --kafka-listen={{ .name }}://0.0.0.0:{{ .port }}
            - {{ .advertise | default $v.advertise | default $host | print "--advertise=" .name "://" | quote }}
            {{- $protocols = append $protocols (print .name ":" .protocol) }}
            {{- end }}
            {{- with $protocols }}
            - --set=listener.security.protocol.map={{ join "," . }}
            {{- end }}
            {{- range $flag, $value := dict "nats-advertise" $v.natsAdvertise "failover-mirror" $v.failover.mirror "service-listener" $v.failover.serviceListener "witness-etcd" (join "," $witness.endpoints) "witness-etcd-prefix" $witness.prefix }}
            {{- if $value }}
            - {{ print "--" $flag "=" $value | quote }}
            {{- end }}
            {{- end }}
            {{- if $witness.loginSecret }}
            - --witness-etcd-user=$(WITNESS_LOGIN)
            - --witness-etcd-password-file=/etc/lockstep/witness-etcd-login/password
            {{- end }}
            - --peer-listen=0.0.0.0:9192
            - --peer-advertise={{ $host }}
            {{- range list "peer" "etcd" "witness-etcd" }}
            {{- if get $secrets . }}
            - --{{ . }}-ca=/etc/lockstep/{{ . }}/ca.crt
            - --{{ . }}-cert=/etc/lockstep/{{ . }}/tls.crt
            - --{{ . }}-key=/etc/lockstep/{{ . }}/tls.key
            {{- end }}
            {{- end }}
            {{- if $v.etcd.loginSecret }}
            - --etcd-user=$(ETCD_LOGIN)
            - --etcd-password-file=/etc/lockstep/etcd-login/password
            {{- end }}
            {{- if $v.configSecret }}
            - --config=/etc/lockstep/config/clusterd.properties
            {{- end }}
            {{- if $v.mirrorSecret }}
            - --mirror-secrets=/etc/lockstep/mirrors
            {{- end }}
            {{- if $v.rackLabel }}
            - --rack=$(RACK)
            {{- end }}
            {{- if $v.insecure }}
            - --insecure-listen
            {{- end }}
            {{- range $v.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9192}
            - {name: nats, containerPort: 4222}
            - {name: http, containerPort: 8080}
            {{- range $listeners }}
            - {name: {{ .portName | quote }}, containerPort: {{ .port }}}
            {{- end }}
          # Rebuilding the index of a large volume takes long.
          startupProbe:
            httpGet: {{ include "lockstep.probe" (dict "path" "/livez" "protocol" $v.protocol) }}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {{ include "lockstep.probe" (dict "path" "/livez" "protocol" $v.protocol) }}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {{ include "lockstep.probe" (dict "path" "/readyz" "protocol" $v.protocol) }}
            periodSeconds: 2
          resources: {{ toJson $v.resources }}
          securityContext: {{ include "lockstep.containerSecurity" . }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockstep}
            - {name: tmp, mountPath: /tmp}
            {{- range $name, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $name }}, mountPath: /etc/lockstep/{{ $name }}, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- range $name, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $v.storage.size }}}
