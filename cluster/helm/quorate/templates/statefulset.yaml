{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.admin.enabled }}
{{- $hasObjects := or .Values.objects .Values.objectsConfigMap -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ include "quorate.name" . }}-peers
  replicas: {{ .Values.replicas }}
  # No pod is ready before a majority runs, so all must start together. An upgrade still restarts one at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 10
  # A volume holds what its node may still spend, so only an operator deletes it.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
      app.kubernetes.io/component: node
  template:
    metadata:
      labels: {{- merge (dict "app.kubernetes.io/component" "node") (include "quorate.labels" . | fromYaml) (default dict .Values.podLabels) | toYaml | nindent 8 }}
      annotations:
        {{- /* The seeds follow the number of replicas, and are no reason to restart. */}}
        checksum/config: {{ regexReplaceAll "(?m)^seeds = .*$" (include "quorate.nodeFile" .) "" | sha256sum }}
        kubectl.kubernetes.io/default-container: quorate
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "quorate.serviceAccount" . | quote }}
      automountServiceAccountToken: true
      # The time for a drain, as much again in case it fails, and the limits in the node's stop_pod.rs. Most pods need seconds.
      terminationGracePeriodSeconds: {{ ternary 1 (add (mul 2 (add .Values.unreadySeconds .Values.drainSeconds)) 280) .Values.maintenance }}
      {{- include "quorate.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        {{- range $key, $action := dict "topology.kubernetes.io/zone" "ScheduleAnyway" "kubernetes.io/hostname" "DoNotSchedule" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $action }}
          labelSelector:
            matchLabels: {{- include "quorate.selector" $ | nindent 14 }}
              app.kubernetes.io/component: node
        {{- end }}
        {{- end }}
      initContainers:
        # An invalid setting stops the rollout here, and `kubectl describe pod` shows its key.
        - name: configure
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          command:
            - /bin/sh
            - -ec
            - |
              sed -e "s/@NAME@/$NAME/g" -e "s/@ZONE@/$ZONE/g" -e '/^zone = ""$/d' /template/node.toml > /etc/quorate/node.toml
              quorate config validate /etc/quorate/node.toml
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Empty where Kubernetes does not label pods with their zone.
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: template, mountPath: /template, readOnly: true}
            - {name: config, mountPath: /etc/quorate}
            {{- with include "quorate.mounts" . | trim }}{{ nindent 12 . }}{{ end }}
      containers:
        - name: quorate
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env:
            {{- include "quorate.cliEnv" (list . "localhost") | nindent 12 }}
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: peers, containerPort: 7000}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          # Passes once the node has caught up. A pod waits up to half an hour for its cluster before it is restarted.
          startupProbe:
            httpGet: {path: /startupz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
            {{- if $hasObjects }}
            - {name: objects, mountPath: /etc/quorate-objects, readOnly: true}
            {{- end }}
            {{- with include "quorate.mounts" . | trim }}{{ nindent 12 . }}{{ end }}
      volumes:
        - name: template
          configMap: {name: {{ include "quorate.name" . }}}
        - name: config
          emptyDir: {}
        {{- include "quorate.cliVolume" . | nindent 8 }}
        - name: bootstrap
          secret: {secretName: {{ include "quorate.bootstrapSecret" . | quote }}, defaultMode: 288}
        {{- with include "quorate.volumes" . | trim }}{{ nindent 8 . }}{{ end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "quorate.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
