apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-agent
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.agents.replicas }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0} # a node that leaves needs another to move its work to
  selector:
    matchLabels: {{- include "yr.labels" . | nindent 6 }}
      app.kubernetes.io/component: agent
  template:
    metadata:
      labels: {{- include "yr.labels" . | nindent 8 }}
        app.kubernetes.io/component: agent
    spec: {{- include "yr.pod" (list . .Values.agents) | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.agents.drainSeconds 45 }}
      containers:
        - {{- include "yr.container" (list . .Values.agents) | nindent 10 }}
            - --join={{ include "yr.masters" . }}
            - --set=values.host_ip="$(POD_IP)"
          lifecycle:
            preStop:
              exec:
                command: [yr, leave, "--timeout={{ int .Values.agents.drainSeconds }}s"]
      volumes:
        - {name: data, emptyDir: {}}
