{{/*
The spec of a Deployment for a program of Spawn. The operator expects the node and the program to be the first containers.
It takes a list of the chart, the component's name and an entry of spawnHosts.
*/}}
{{- define "yr.spawnHost" -}}
{{- $chart := first . }}{{ $component := index . 1 }}{{ $host := last . }}
{{- $defaults := dict "nodeSelector" dict "tolerations" list "affinity" dict }}
{{- $node := merge (dict "resources" ($host.nodeResources | default dict)) (omit $host "resources") $defaults }}
{{- $port := int ($host.port | default 8091) -}}
replicas: {{ dig "replicas" 1 $host | int }}
strategy:
  rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
minReadySeconds: 5 # for the program to register
selector:
  matchLabels: {{- include "yr.labels" $chart | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
template:
  metadata: {{- include "yr.podMetadata" (list $chart $component) | nindent 4 }}
  spec: {{- include "yr.pod" (list $chart $node) | nindent 4 }}
      - {name: data, emptyDir: {}}
      - {name: host-tmp, emptyDir: {}}
    terminationGracePeriodSeconds: {{ add $chart.Values.shutdownDelaySeconds 105 }}
    # The node is a sidecar, so it is ready before the program starts. It runs no functions.
    initContainers:
      - {{- include "yr.container" (list $chart $node) | nindent 8 }}
          {{- include "yr.settings" $chart | nindent 10 }}
          - --join={{ include "yr.masters" $chart }}
          - --set=values.host_ip="$(POD_IP)"
          - --set=values.cpu_num=1
          - --set=values.actors.ports="9001:{{ $port }}"
        restartPolicy: Always
        startupProbe:
          httpGet: {path: /health/ready, port: 22773, scheme: {{ include "yr.scheme" $chart }}}
          periodSeconds: 1
          failureThreshold: 600
        lifecycle:
          preStop:
            exec:
              command: [sh, -c, "sleep {{ int $chart.Values.shutdownDelaySeconds }}; timeout 30 yr leave --may-return --timeout=25s"]
    containers:
      - name: host
        image: {{ quote $host.image }}
        imagePullPolicy: {{ quote $chart.Values.imagePullPolicy }}
        command: {{ $host.command | default list | toJson }}
        resources: {{ $host.resources | default dict | toJson }}
        securityContext: {{ toJson $chart.Values.securityContext }}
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
          {{- range $chart.Values.volumeMounts }}
          - {{ toJson . }}
          {{- end }}
        lifecycle:
          preStop: # the program serves while its node hands the actors over
            sleep: {seconds: {{ add $chart.Values.shutdownDelaySeconds 30 }}}
{{- end }}

{{/* The Service for publicPort selects all pods that have yr.labels, so pods without a node have these instead. */}}
{{- define "yr.spawnOperatorLabels" -}}
app.kubernetes.io/name: yr-spawn-operator
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/*
A pod template that runs a subcommand of `yr actors` against the masters, without a node.
It takes a list of the chart, the subcommand, and the values of the pod's role.
*/}}
{{- define "yr.actorsCommand" -}}
{{- $chart := first . }}{{ $command := index . 1 }}{{ $role := last . }}
{{- $metadata := include "yr.podMetadata" (list $chart $command) | fromYaml }}
{{- $_ := mergeOverwrite $metadata.labels (include "yr.spawnOperatorLabels" $chart | fromYaml) }}
{{- $tlsFromToken := and (eq (include "yr.scheme" $chart) "HTTPS") (not $chart.Values.tlsSecret) -}}
metadata: {{ toJson $metadata }}
spec: {{- include "yr.pod" (list $chart $role) | nindent 2 }}
    - {name: operator, configMap: {name: yr-spawn-operator}}
  restartPolicy: {{ eq $command "operator" | ternary "Always" "OnFailure" }}
  containers:
    - name: yr
      {{- include "yr.image" (list $chart $role) | nindent 6 }}
        - {name: YR_TOKEN, valueFrom: {secretKeyRef: {name: {{ include "yr.tokenSecret" $chart | quote }}, key: token}}}
        {{- range $chart.Values.env }}
        - {{ toJson . }}
        {{- end }}
      envFrom: {{ toJson $chart.Values.envFrom }}
      volumeMounts:
        - {name: operator, mountPath: /etc/yuanrong/operator, readOnly: true}
        {{- if $chart.Values.tlsSecret }}
        - {name: tls, mountPath: /etc/yuanrong/tls, readOnly: true}
        {{- end }}
      terminationMessagePolicy: FallbackToLogsOnError
      args:
        - actors
        - {{ $command }}
        - --config=/etc/yuanrong/operator/config.toml
        - --address={{ if $tlsFromToken }}https://{{ end }}{{ include "yr.domain" $chart }}
        {{- if eq $command "operator" }}
        - /etc/yuanrong/operator/templates.json
        {{- end }}
{{- end }}
