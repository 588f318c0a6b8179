{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # Makes the job `quorate`, which the shipped alerts and dashboards select.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
      quorate/service: admin
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if .Values.tls.admin.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "quorate.adminHost" . }}
        ca: {secret: {name: {{ include "quorate.tlsSecret" (list . "admin") | quote }}, key: ca.crt}}
      {{- end }}
{{- end }}
