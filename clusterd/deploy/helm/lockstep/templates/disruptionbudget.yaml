apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ include "lockstep.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "lockstep.labels" . }}
