{{/* What the pods of the nodes, the Jobs and the test share. */}}

{{- define "quorate.pod" -}}
enableServiceLinks: false
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- end }}

{{/* Takes the root context and the container's resources. */}}
{{- define "quorate.container" -}}
{{- $root := first . -}}
image: {{ $root.Values.image.repository }}:{{ default $root.Chart.AppVersion $root.Values.image.tag }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{- toYaml (last .) | nindent 2 }}
securityContext: {{- toYaml $root.Values.securityContext | nindent 2 }}
{{- end }}

{{/* The CLI's variables. Takes the root context and the admin host. The volume below goes with them, at /run/quorate/admin. */}}
{{- define "quorate.cliEnv" -}}
{{- $hasTls := (first .).Values.tls.admin.enabled -}}
- {name: QUORATE_SERVER, value: "{{ ternary "https" "http" $hasTls }}://{{ last . }}:8081"}
{{- if $hasTls }}
- {name: QUORATE_CA_FILE, value: /run/quorate/admin/ca.crt}
{{- end }}
- {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
{{- end }}

{{- define "quorate.cliVolume" -}}
- name: admin
  projected:
    defaultMode: 288  # 0440
    sources:
      - secret: {name: {{ include "quorate.adminSecret" . | quote }}, optional: true}
      {{- if .Values.tls.admin.enabled }}
      - secret:
          name: {{ include "quorate.tlsSecret" (list . "admin") | quote }}
          items: [{key: ca.crt, path: ca.crt}]
      {{- end }}
{{- end }}

{{/* The volumes that the values ask for, and the mounts of all but the objects. */}}
{{- define "quorate.volumes" -}}
{{- if or .Values.objects .Values.objectsConfigMap }}
- name: objects
  configMap: {name: {{ default (printf "%s-objects" (include "quorate.name" .)) .Values.objectsConfigMap | quote }}}
{{- end }}
{{- range $number, $name := .Values.mountedSecrets }}
- name: secret-{{ $number }}
  secret: {secretName: {{ quote $name }}, defaultMode: 288}
{{- end }}
{{- range $port := list "client" "admin" }}
{{- if (get $.Values.tls $port).enabled }}
- name: tls-{{ $port }}
  secret: {secretName: {{ include "quorate.tlsSecret" (list $ $port) | quote }}, defaultMode: 288}
{{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end }}

{{- define "quorate.mounts" -}}
{{- range $number, $name := .Values.mountedSecrets }}
- {name: secret-{{ $number }}, mountPath: /run/quorate/secrets/{{ $name }}, readOnly: true}
{{- end }}
{{- range $port := list "client" "admin" }}
{{- if (get $.Values.tls $port).enabled }}
- {name: tls-{{ $port }}, mountPath: /run/quorate/tls/{{ $port }}, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}
