{{- define "lockstep.labels" -}}
{app.kubernetes.io/name: lockstep, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{- define "lockstep.probe" -}}
{path: {{ .path }}, port: http, scheme: {{ hasSuffix "SSL" .protocol | ternary "HTTPS" "HTTP" }}}
{{- end }}
