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
    metadata: {{- include "yr.podMetadata" (list . "agent") | nindent 6 }}
    spec: {{- include "yr.pod" (list . .Values.agents) | nindent 6 }}
        - {name: data, emptyDir: {}}
      # After a drain that has failed, a stop takes up to 30 s for the keys and 45 s for the rest.
      terminationGracePeriodSeconds: {{ add .Values.shutdownDelaySeconds .Values.agents.drainSeconds 75 }}
      containers:
        - {{- include "yr.container" (list . .Values.agents) | nindent 10 }}
            {{- with ((.Values.agents.resources).limits).memory }}
            - --set=values.memory_num={{ include "yr.offeredMemory" . }}
            {{- end }}
            {{- include "yr.settings" . | nindent 12 }}
            - --join={{ include "yr.masters" . }}
            - --set=values.host_ip="$(POD_IP)"
          {{- include "yr.drainHook" (list . .Values.agents) | nindent 10 }}
