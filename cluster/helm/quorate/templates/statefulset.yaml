{{- $now := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorate.name" .) }}
{{- if and $now (not .Values.scaleDown) (gt (int (dig "spec" "replicas" 0 $now)) (int .Values.replicas)) }}
{{- fail "fewer replicas: remove the nodes from the cluster first (quorate node remove), then set scaleDown=true" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "quorate.name" . }}-peers
  replicas: {{ .Values.replicas }}
  # After a power failure all must start at the same time: none is ready before a majority is there. An upgrade goes one by one all the same.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  # A volume holds what its node may still spend. Nobody deletes it but a person.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
      app.kubernetes.io/component: node
  template:
    metadata:
      labels: {{- include "quorate.labels" . | nindent 8 }}
        app.kubernetes.io/component: node
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # What preStop may take, as much again where it could not drain, and 25 seconds for what comes after that. Most pods need none of it.
      terminationGracePeriodSeconds: {{ add .Values.unreadySeconds .Values.drainSeconds .Values.unreadySeconds .Values.drainSeconds 25 }}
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
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "quorate.selector" . | nindent 14 }}
              app.kubernetes.io/component: node
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "quorate.selector" . | nindent 14 }}
              app.kubernetes.io/component: node
      initContainers:
        - name: configure
          image: {{ include "quorate.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
          securityContext: {{- include "quorate.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: template, mountPath: /template, readOnly: true}
            - {name: config, mountPath: /etc/quorate}
            {{- range $number, $name := .Values.mountedSecrets }}
            - {name: secret-{{ $number }}, mountPath: /run/quorate/secrets/{{ $name }}, readOnly: true}
            {{- end }}
      containers:
        - name: quorate
          image: {{ include "quorate.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: QUORATE_BOOTSTRAP_SECRET_FILE, value: /run/quorate/bootstrap/bootstrap-secret}
            # For preStop, and for whoever works in the pod.
            - {name: QUORATE_TOKEN_FILE, value: /run/quorate/admin/admin-token}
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
          # Caught up with the log once. A pod that waits for its cluster has as long as that takes.
          startupProbe:
            httpGet: {path: /startupz, port: admin}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          lifecycle:
            # The node is unready for a while, hands leadership over, lets streams end and gives grants back: everybody sees that it drains, and
            # why. Where that is refused, because other nodes are down or the key is gone, the pod waits until it is out of its service, and SIGTERM
            # does the same unseen.
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - quorate node drain --self --yes --deadline {{ add .Values.unreadySeconds .Values.drainSeconds }}s -m "the pod ends" || [ $? = 6 ] || sleep {{ .Values.unreadySeconds }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "quorate.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            {{- range $number, $name := .Values.mountedSecrets }}
            - {name: secret-{{ $number }}, mountPath: /run/quorate/secrets/{{ $name }}, readOnly: true}
            {{- end }}
            - {name: join, mountPath: /run/quorate/join, readOnly: true}
            - {name: admin, mountPath: /run/quorate/admin, readOnly: true}
            - {name: bootstrap, mountPath: /run/quorate/bootstrap, readOnly: true}
      volumes:
        - name: template
          configMap: {name: {{ include "quorate.name" . }}}
        - name: config
          emptyDir: {}
        {{- range $number, $name := .Values.mountedSecrets }}
        - name: secret-{{ $number }}
          secret: {secretName: {{ quote $name }}, defaultMode: 0440}
        {{- end }}
        # The job makes it when the first node is there. The others wait for it.
        - name: join
          secret:
            secretName: {{ include "quorate.name" . }}-join
            optional: true
            defaultMode: 0440
        - name: bootstrap
          secret:
            secretName: {{ include "quorate.bootstrapSecret" . }}
            defaultMode: 0440
        - name: admin
          secret:
            secretName: {{ include "quorate.name" . }}-admin
            optional: true
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "quorate.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
