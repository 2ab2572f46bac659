{{- range $name, $host := .Values.spawnHosts }}
{{- $defaults := dict "nodeSelector" dict "tolerations" list "affinity" dict }}
{{- $node := merge (dict "resources" ($host.nodeResources | default dict)) (omit $host "resources") $defaults }}
{{- $component := printf "spawn-%s" $name }}
{{- $port := int ($host.port | default 8091) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $component }}
  labels: {{- include "yr.labels" $ | nindent 4 }}
spec:
  replicas: {{ dig "replicas" 1 $host | int }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  minReadySeconds: 5 # for the program to register
  selector:
    matchLabels: {{- include "yr.labels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  template:
    metadata: {{- include "yr.podMetadata" (list $ $component) | nindent 6 }}
    spec: {{- include "yr.pod" (list $ $node) | nindent 6 }}
        - {name: data, emptyDir: {}}
        - {name: host-tmp, emptyDir: {}}
      terminationGracePeriodSeconds: {{ add $.Values.shutdownDelaySeconds 105 }}
      # The node is a sidecar, so it is ready before the program starts. It runs no functions.
      initContainers:
        - {{- include "yr.container" (list $ $node) | nindent 10 }}
            {{- include "yr.settings" $ | nindent 12 }}
            - --join={{ include "yr.masters" $ }}
            - --set=values.host_ip="$(POD_IP)"
            - --set=values.cpu_num=1
            - --set=values.actors.ports="9001:{{ $port }}"
          restartPolicy: Always
          startupProbe:
            httpGet: {path: /health/ready, port: 22773, scheme: {{ include "yr.scheme" $ }}}
            periodSeconds: 1
            failureThreshold: 600
          lifecycle:
            preStop:
              exec:
                command: [sh, -c, "sleep {{ int $.Values.shutdownDelaySeconds }}; timeout 30 yr leave --may-return --timeout=25s"]
      containers:
        - name: host
          image: {{ required (printf "set spawnHosts.%s.image" $name) $host.image | quote }}
          imagePullPolicy: {{ quote $.Values.imagePullPolicy }}
          command: {{ $host.command | default list | toJson }}
          resources: {{ $host.resources | default dict | toJson }}
          securityContext: {{ toJson $.Values.securityContext }}
          env:
            {{- range list "PROXY_HTTP_HOST" "SPAWN_PROXY_INTERFACE" "USER_FUNCTION_HOST" }}
            - {name: {{ . }}, value: 127.0.0.1}
            {{- end }}
            - {name: PROXY_HTTP_PORT, value: "9001"}
            - {name: SPAWN_PROXY_PORT, value: "9001"}
            - {name: USER_FUNCTION_PORT, value: "{{ $port }}"}
            - {name: SERVER_PORT, value: "{{ $port }}"}
            {{- range $host.env }}
            - {{ toJson . }}
            {{- end }}
          volumeMounts:
            - {name: host-tmp, mountPath: /tmp}
            {{- range $.Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
          lifecycle:
            preStop: # the program serves while its node hands the actors over
              sleep: {seconds: {{ add $.Values.shutdownDelaySeconds 30 }}}
{{- end }}
