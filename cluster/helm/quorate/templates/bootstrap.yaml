{{- if not .Values.bootstrapSecretName }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "quorate.bootstrapSecret" .) }}
# Only the founding job has this secret, so no other pod can take over a node that waits for its cluster.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorate.bootstrapSecret" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  bootstrap-secret: {{ dig "data" "bootstrap-secret" (randAlphaNum 42 | b64enc) $existing }}
{{- end }}
