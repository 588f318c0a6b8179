# `helm test`: passes once the cluster has a quorum and, with three or more nodes, can lose a voter.
apiVersion: v1
kind: Pod
metadata: {{- include "quorate.metadata" (list . "-test") | nindent 2 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  {{- include "quorate.pod" . | nindent 2 }}
  containers:
    - name: test
      {{- include "quorate.container" (list . .Values.jobResources) | nindent 6 }}
      args: [probe, {{ ternary "clusterz" "readyz/admin" (ge (int .Values.replicas) 3) }}]
      env: {{- include "quorate.cliEnv" (list . (include "quorate.adminHost" .)) | nindent 8 }}
      volumeMounts:
        - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
  volumes: {{- include "quorate.cliVolume" . | nindent 4 }}
{{- if or .Values.objects .Values.objectsConfigMap }}
---
# Invalid objects do not stop the nodes, so they fail this test. Its log names the key.
apiVersion: v1
kind: Pod
metadata: {{- include "quorate.metadata" (list . "-test-objects") | nindent 2 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "quorate.pod" . | nindent 2 }}
  containers:
    - name: test
      {{- include "quorate.container" (list . .Values.jobResources) | nindent 6 }}
      args: [apply, --dry-run, {{ if .Values.pruneObjects }}--prune, {{ end }}/etc/quorate-objects/objects.yaml]
      env: {{- include "quorate.cliEnv" (list . (include "quorate.adminHost" .)) | nindent 8 }}
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts:
        - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
        - {name: objects, mountPath: /etc/quorate-objects, readOnly: true}
        {{- with include "quorate.mounts" . | trim }}{{ nindent 8 . }}{{ end }}
  volumes: {{- include "quorate.cliVolume" . | nindent 4 }}
    {{- include "quorate.volumes" . | trim | nindent 4 }}
{{- end }}
