{{- with .Values.objects }}
{{- if $.Values.objectsConfigMap }}{{ fail "set either objects or objectsConfigMap, not both" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "quorate.metadata" (list $ "-objects") | nindent 2 }}
data:
  objects.yaml: |
    {{- toYaml . | nindent 4 }}
{{- end }}
