{{- define "quorate.secretsPod" -}}
metadata:
  labels: {{- merge (include "quorate.selector" . | fromYaml) (default dict .Values.podLabels) | toYaml | nindent 4 }}
    app.kubernetes.io/component: found
spec:
  restartPolicy: OnFailure
  serviceAccountName: {{ include "quorate.name" . }}-found
  {{- include "quorate.pod" . | nindent 2 }}
  containers:
    - name: create-secrets
      {{- include "quorate.container" (list . .Values.jobResources) | nindent 6 }}
      args:
        - kubernetes
        - create-secrets
        {{- if not .Values.adminSecretName }}
        - --admin={{ include "quorate.adminSecret" . }}
        {{- end }}
        {{- if not .Values.bootstrapSecretName }}
        - --bootstrap={{ include "quorate.bootstrapSecret" . }}
        {{- end }}
{{- end }}

{{- if not (and .Values.adminSecretName .Values.bootstrapSecretName) }}
# Creates the Secrets that a new cluster needs, and leaves existing ones alone. Random values in the chart would differ in each
# rendering. A Job cannot be changed, so its name follows its content.
apiVersion: batch/v1
kind: Job
metadata: {{- include "quorate.metadata" (list . (printf "-found-%s" (include "quorate.secretsPod" . | sha256sum | trunc 8))) | nindent 2 }}
spec:
  backoffLimit: 1000
  template: {{- include "quorate.secretsPod" . | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "quorate.metadata" (list . "-found") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "quorate.metadata" (list . "-found") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "quorate.metadata" (list . "-found") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "quorate.name" . }}-found}
subjects:
  - {kind: ServiceAccount, name: {{ include "quorate.name" . }}-found, namespace: {{ quote .Release.Namespace }}}
{{- end }}
