apiVersion: v1
kind: ConfigMap
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
data:
  node.toml: |
    {{- include "quorate.nodeFile" . | trim | nindent 4 }}
