{{- if .Values.prometheusRule.enabled }}
{{- $own := printf "job=\"quorate\", namespace=%q, service=\"%s-admin\"" .Release.Namespace (include "quorate.name" .) }}
{{- $rules := .Files.Get "files/quorate.rules.yml" | replace "job=\"quorate\"" $own | replace "by (job)" "by (job, namespace, service)" }}
# The alerts of cluster/prometheus, for this release's pods alone.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
