apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels: {{ include "lockstep.labels" . }}
spec:
  selector: {{ include "lockstep.labels" . }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 8080}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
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
