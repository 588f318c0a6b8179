{{/* Names and labels. */}}

{{- define "quorate.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- $name | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{/* An object's metadata. Takes the root context and the suffix of its name. Labels come last, so more can follow. */}}
{{- define "quorate.metadata" -}}
{{- $root := first . -}}
name: {{ include "quorate.name" $root }}{{ last . }}
namespace: {{ quote $root.Release.Namespace }}
labels: {{- include "quorate.labels" $root | nindent 2 }}
{{- end }}

{{/* Helm owns and deletes the Secret NAME-bootstrap of chart 0.1.0, so the default has another name. */}}
{{- define "quorate.bootstrapSecret" -}}
{{ default (printf "%s-cluster" (include "quorate.name" .)) .Values.bootstrapSecretName }}
{{- end }}

{{- define "quorate.adminSecret" -}}
{{ default (printf "%s-admin" (include "quorate.name" .)) .Values.adminSecretName }}
{{- end }}

{{/* Takes the root context and "client" or "admin". */}}
{{- define "quorate.tlsSecret" -}}
{{ default (printf "%s-tls" (include "quorate.name" (first .))) (get (first .).Values.tls (last .)).secretName }}
{{- end }}

{{- define "quorate.serviceAccount" -}}
{{ default (ternary (include "quorate.name" .) "default" .Values.serviceAccount.create) .Values.serviceAccount.name }}
{{- end }}

{{- define "quorate.peersHost" -}}
{{ include "quorate.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "quorate.adminHost" -}}
{{ include "quorate.name" . }}-admin.{{ .Release.Namespace }}.svc
{{- end }}
