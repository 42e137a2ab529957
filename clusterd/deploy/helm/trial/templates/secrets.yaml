{{- /* An upgrade keeps the certificates and the password, because the running pods use them. */}}
{{- $namespace := .Release.Namespace }}
{{- $_ := required "set global.image to an image built from clusterd/deploy/Dockerfile" .Values.global.image }}
{{- $hosts := dict "trial-kafka" (list "east" "west") }}
{{- range list "east" "west" }}
{{- $nodes := printf "*.%s-nodes.%s.svc" . $namespace }}
{{- $hosts = merge (dict (print . "-peer") (list $nodes) (print . "-etcd") (list (print . "-etcd")) "trial-kafka" (append (get $hosts "trial-kafka") $nodes)) $hosts }}
{{- end }}
{{- $kafka := dict }}
{{- range $name, $names := set $hosts "witness" (list "witness") }}
{{- $data := (lookup "v1" "Secret" $namespace $name).data }}
{{- if not $data }}
{{- $ca := genCA (print $name "-ca") 365 }}
{{- $certificate := genSignedCert $name nil $names 365 $ca }}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $certificate.Cert) "tls.key" (b64enc $certificate.Key) }}
{{- end }}
{{- if eq $name "trial-kafka" }}{{ $kafka = $data }}{{ end }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}}
data: {{ toJson $data }}
{{- end }}
{{- $password := dig "data" "admin.password" (randAlphaNum 32 | b64enc) (lookup "v1" "Secret" $namespace "trial-client") | b64dec }}
---
apiVersion: v1
kind: Secret
metadata: {name: trial-config}
stringData:
  kafka.pem: {{ print (get $kafka "tls.crt" | b64dec) (get $kafka "tls.key" | b64dec) | quote }}
  clusterd.properties: |
    ssl.keystore.location=/etc/lockstep/config/kafka.pem
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="{{ $password }}";
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users=User:admin
    {{- .Values.settings | nindent 4 }}
---
# The sites and the client mount it at the same path, so the same properties serve mirrors and clusterctl.
apiVersion: v1
kind: Secret
metadata: {name: trial-client}
stringData:
  ca.pem: {{ get $kafka "ca.crt" | b64dec | quote }}
  admin.password: {{ quote $password }}
  {{- range list "admin" "east" "west" }}
  {{ . }}.properties: |
    {{- if ne . "admin" }}
    bootstrap.servers={{ . }}:9092
    {{- end }}
    security.protocol=SASL_SSL
    ssl.truststore.location=/etc/lockstep/mirrors/ca.pem
    sasl.mechanism=PLAIN
    sasl.username=admin
    sasl.password=${directory:/etc/lockstep/mirrors:admin.password}
  {{- end }}
