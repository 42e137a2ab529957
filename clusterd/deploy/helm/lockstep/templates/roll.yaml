{{- define "lockstep.rollLabels" -}}
{app.kubernetes.io/name: lockstep-roll, app.kubernetes.io/instance: {{ include "lockstep.name" . | quote }}}
{{- end }}

{{- define "lockstep.rollJob" -}}
ttlSecondsAfterFinished: 86400
# The roll is repeated if its pod is evicted, but not if it has failed.
podFailurePolicy:
  rules: [{action: FailJob, onExitCodes: {operator: In, values: [1]}}]
template:
  metadata:
    labels: {{ include "lockstep.rollLabels" . }}
  spec:
    restartPolicy: Never
    serviceAccountName: {{ include "lockstep.name" . }}-roll
    enableServiceLinks: false
    imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
    nodeSelector: {{ toJson .Values.nodeSelector }}
    tolerations: {{ toJson .Values.tolerations }}
    securityContext: {{ include "lockstep.podSecurity" . }}
    containers:
      - name: roll
        image: {{ .Values.roll.image | default (include "lockstep.image" .) | quote }}
        args: [roll, {{ include "lockstep.name" . | quote }}]
        terminationMessagePolicy: FallbackToLogsOnError
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {cpu: 500m, memory: 256Mi}
        securityContext: {{ include "lockstep.containerSecurity" . }}
{{- end }}

{{- include "lockstep.addDefaults" . }}
{{- $name := include "lockstep.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-roll
  labels: {{ include "lockstep.rollLabels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-roll
  labels: {{ include "lockstep.rollLabels" . }}
{{- $pods := list }}
{{- range until (int .Values.nodes) }}{{ $pods = append $pods (print $name "-" (add1 .)) }}{{ end }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get, patch]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  {{- range include "lockstep.settings" . | splitList " " | compact }}
  - {apiGroups: [""], resources: [{{ dir . }}], resourceNames: [{{ base . | quote }}], verbs: [get]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-roll
  labels: {{ include "lockstep.rollLabels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-roll}
subjects: [{kind: ServiceAccount, name: {{ $name }}-roll, namespace: {{ quote .Release.Namespace }}}]
---
# It never runs by itself. roll.sh makes a Job from it.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-roll
  labels: {{ include "lockstep.rollLabels" . }}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec: {{- include "lockstep.rollJob" . | nindent 6 }}
{{- if .Values.roll.hook }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-roll
  labels: {{ include "lockstep.rollLabels" . }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    # Argo CD would make this a PostSync hook, which does not start while a pod is crashing.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec: {{- include "lockstep.rollJob" . | nindent 2 }}
{{- end }}
