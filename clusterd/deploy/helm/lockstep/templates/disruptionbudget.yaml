{{- $name := include "lockstep.name" . }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name | quote }}
  labels: {{ include "lockstep.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "lockstep.labels" . }}
