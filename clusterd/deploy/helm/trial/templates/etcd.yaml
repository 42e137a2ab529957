{{- range list "east-etcd" "west-etcd" "witness" }}
{{- $labels := dict "app.kubernetes.io/name" "etcd" "app.kubernetes.io/instance" . | toJson }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ . }}}
spec:
  selector: {{ $labels }}
  ports: [{name: client, port: 2379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ . }}}
spec:
  serviceName: {{ . }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{ include "lockstep.podSecurity" $ }}
      containers:
        - name: etcd
          image: {{ quote $.Values.etcdImage }}
          command:
            - etcd
            - --data-dir=/data/etcd
            - --auto-compaction-retention=1m
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://{{ . }}:2379
            - --client-cert-auth
            - --trusted-ca-file=/tls/ca.crt
            - --cert-file=/tls/tls.crt
            - --key-file=/tls/tls.key
          securityContext: {{ include "lockstep.containerSecurity" $ }}
          volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /tls}]
      volumes: [{name: tls, secret: {secretName: {{ . }}, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
{{- end }}
