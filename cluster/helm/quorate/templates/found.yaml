# Founds the cluster on the first pod, once, and makes a join token at each install and upgrade; keeps both in Secrets. No hook:
# `helm install --wait` would wait for pods that wait for it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.name" . }}-found-{{ .Release.Revision }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  backoffLimit: 10
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels: {{- include "quorate.labels" . | nindent 8 }}
        app.kubernetes.io/component: found
    spec:
      restartPolicy: OnFailure
      serviceAccountName: {{ include "quorate.name" . }}-found
      enableServiceLinks: false
      securityContext: {{- include "quorate.podSecurity" . | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      initContainers:
        - name: found
          image: {{ include "quorate.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - /bin/sh
            - -ec
            - |
              umask 077
              cd /work
              # Kept from before: the cluster is not founded a second time, whatever has become of the first pod.
              [ ! -s /run/quorate/admin/admin-token ] || cp /run/quorate/admin/admin-token .
              /usr/share/quorate/found.sh admin-token join-token \
                http://{{ include "quorate.name" . }}-0.{{ include "quorate.name" . }}-peers.{{ .Release.Namespace }}.svc:8081 \
                {{ .Values.replicas }} {{ .Values.joinTokenTtl }}
              secret() {
                printf '{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "%s"}, "stringData": {"%s": "%s"}}\n' \
                  "$1" "$2" "$(cat "$2")" > "$2.json"
              }
              secret {{ include "quorate.name" . }}-admin admin-token
              secret {{ include "quorate.name" . }}-join join-token
          env:
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
          securityContext: {{- include "quorate.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: work, mountPath: /work}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
      containers:
        - name: keep
          image: {{ .Values.kubectlImage }}
          # The admin key first: without the token the job is just run again.
          command: [kubectl, apply, --server-side, --force-conflicts, --namespace, "{{ .Release.Namespace }}", --filename, /work/admin-token.json, --filename, /work/join-token.json]
          env:
            - {name: HOME, value: /work}
          securityContext: {{- include "quorate.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: work, mountPath: /work}
      volumes:
        - name: work
          emptyDir: {medium: Memory}
        - name: bootstrap
          secret:
            secretName: {{ include "quorate.bootstrapSecret" . }}
            defaultMode: 0440
        - name: admin
          secret:
            secretName: {{ include "quorate.name" . }}-admin
            optional: true
            defaultMode: 0440
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "quorate.name" . }}-found
  labels: {{- include "quorate.labels" . | nindent 4 }}
---
# Two Secrets, and no more than that; Kubernetes cannot say of which name a new one may be.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "quorate.name" . }}-found
  labels: {{- include "quorate.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "quorate.name" . }}-admin, {{ include "quorate.name" . }}-join]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "quorate.name" . }}-found
  labels: {{- include "quorate.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "quorate.name" . }}-found
subjects:
  - {kind: ServiceAccount, name: {{ include "quorate.name" . }}-found, namespace: "{{ .Release.Namespace }}"}
