{{- with .Values.tls.issuerRef }}
{{- if not (or $.Values.tls.client.enabled $.Values.tls.admin.enabled) }}{{ fail "tls.issuerRef needs tls.client.enabled or tls.admin.enabled" }}{{ end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "quorate.metadata" (list $ "") | nindent 2 }}
spec:
  secretName: {{ include "quorate.name" $ }}-tls
  issuerRef: {{- toYaml . | nindent 4 }}
  dnsNames:
    - {{ include "quorate.name" $ }}.{{ $.Release.Namespace }}.svc
    - {{ include "quorate.adminHost" $ }}
    - "*.{{ include "quorate.peersHost" $ }}"
    # For `kubectl port-forward`.
    - localhost
    {{- range $.Values.tls.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
