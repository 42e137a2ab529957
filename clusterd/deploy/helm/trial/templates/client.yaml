{{- define "trial.client" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ include "lockstep.podSecurity" .root }}
volumes: [{name: client, secret: {secretName: trial-client, defaultMode: 0440}}]
containers:
  - name: clusterctl
    image: {{ quote .root.Values.global.image }}
    command: [sh, -ec, {{ join "\n" .script | quote }}]
    workingDir: /etc/lockstep/mirrors
    securityContext: {{ include "lockstep.containerSecurity" .root }}
    volumeMounts: [{name: client, mountPath: /etc/lockstep/mirrors}]
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: lockstep-client}}
  template:
    metadata: {labels: {app.kubernetes.io/name: lockstep-client}}
    spec: {{- include "trial.client" (dict "root" . "script" (list "trap exit TERM" "sleep 365d & wait")) | nindent 6 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: pair
  annotations:
    # The hooks of the sites come first, and wait for their pods.
    helm.sh/hook: post-install
    helm.sh/hook-weight: "1"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      {{- $east := "--bootstrap-server east:9092 --command-config admin.properties" }}
      {{- $topic := printf "clusterctl topics list %s | grep -qw orders || clusterctl topics create orders --partitions 6 %[1]s" $east }}
      {{- $pair := "clusterctl mirrors --pair --topics '.*' --source-server east:9092 --bootstrap-server west:9092 --source-config admin.properties --command-config admin.properties --mirror-config east.properties --reverse-config west.properties" }}
      {{- include "trial.client" (dict "root" . "script" (list $topic $pair)) | nindent 6 }}
