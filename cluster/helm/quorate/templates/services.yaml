# Each pod by its name, ready or not: nodes must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "-peers") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
    app.kubernetes.io/component: node
  ports:
    - {name: peers, port: 7000, targetPort: peers}
    - {name: admin, port: 8081, targetPort: admin}
---
# What clients use.
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "quorate.selector" . | nindent 4 }}
    app.kubernetes.io/component: node
  ports:
    - {name: clients, port: {{ .Values.service.port }}, targetPort: clients}
---
# What operators use: any node, ready or not, for that is when one looks.
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . "-admin") | nindent 2 }}
    quorate/service: admin
spec:
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
    app.kubernetes.io/component: node
  ports:
    - {name: admin, port: 8081, targetPort: admin}
