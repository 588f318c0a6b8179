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
