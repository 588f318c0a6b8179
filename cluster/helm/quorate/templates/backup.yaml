{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "quorate.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels: {{- merge (include "quorate.selector" . | fromYaml) (default dict .Values.podLabels) | toYaml | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          {{- include "quorate.pod" . | nindent 10 }}
          containers:
            - name: backup
              {{- include "quorate.container" (list . .Values.jobResources) | nindent 14 }}
              # Old files are deleted only after the new one has been verified.
              command:
                - /bin/sh
                - -ec
                - |
                  prefix=/backups/{{ include "quorate.name" . }}
                  quorate snapshot save "$prefix.$(date -u +%Y%m%dT%H%M%SZ).snapshot"
                  ls -r "$prefix".*.snapshot | tail -n +{{ add1 .Values.backup.keep }} | xargs -r rm
              env: {{- include "quorate.cliEnv" (list . (include "quorate.adminHost" .)) | nindent 16 }}
              volumeMounts:
                - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
                - {name: backups, mountPath: /backups}
          volumes:
            {{- include "quorate.cliVolume" . | nindent 12 }}
            - name: backups
              persistentVolumeClaim: {claimName: {{ required "backup.claimName must name a PersistentVolumeClaim" .Values.backup.claimName | quote }}}
{{- end }}
