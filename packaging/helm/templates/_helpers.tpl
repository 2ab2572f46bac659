{{- define "yr.labels" -}}
app.kubernetes.io/name: yr
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* A pod gets another address each time it starts, so masters are known by their names. */}}
{{- define "yr.domain" -}}
{{ .Release.Name }}-masters.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "yr.masters" -}}
{{- range $i := until (int .Values.masters.replicas) }}
{{- if $i }},{{ end }}{{ $.Release.Name }}-master-{{ $i }}.{{ include "yr.domain" $ }}
{{- end }}
{{- end }}

{{- define "yr.tokenSecret" -}}
{{ .Values.tokenSecret | default (printf "%s-token" .Release.Name) }}
{{- end }}

{{- define "yr.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary .Release.Name "default" .Values.serviceAccount.create) }}
{{- end }}

{{/* A pod's metadata. It takes a list of the chart and the component's name. */}}
{{- define "yr.podMetadata" -}}
{{- $chart := first . -}}
annotations: {{ toJson $chart.Values.podAnnotations }}
labels: {{- include "yr.labels" $chart | nindent 2 }}
  app.kubernetes.io/component: {{ last . }}
  {{- range $name, $value := $chart.Values.podLabels }}
  {{ quote $name }}: {{ quote $value }}
  {{- end }}
{{- end }}

{{/* What the pods of masters and agents have in common. Both take a list of the chart and the role's values. */}}
{{- define "yr.pod" -}}
{{- $chart := first . }}{{ $role := last . -}}
serviceAccountName: {{ $role.apiAccount | default (include "yr.serviceAccount" $chart) | quote }}
automountServiceAccountToken: {{ or (hasKey $role "apiAccount") $chart.Values.serviceAccount.automountToken }}
enableServiceLinks: false
imagePullSecrets: {{ toJson $chart.Values.imagePullSecrets }}
priorityClassName: {{ quote $chart.Values.priorityClassName }}
nodeSelector: {{ toJson $role.nodeSelector }}
tolerations: {{ toJson $role.tolerations }}
affinity: {{ toJson $role.affinity }}
securityContext: {{ toJson $chart.Values.podSecurityContext }}
volumes:
  - {name: logs, emptyDir: {}}
  - {name: tmp, emptyDir: {}}
  {{- with $chart.Values.tlsSecret }}
  - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}} # 0440
  {{- end }}
  {{- range $chart.Values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* What every container of a pod has, also one that runs before the node. */}}
{{- define "yr.image" -}}
{{- $chart := first . }}{{ $role := last . -}}
image: {{ required "set image: the one of `make image`, in your registry" $chart.Values.image | quote }}
imagePullPolicy: {{ quote $chart.Values.imagePullPolicy }}
resources: {{ toJson $role.resources }}
{{- if $role.containers }}
securityContext: {privileged: true, runAsNonRoot: false, runAsUser: 0, runAsGroup: 0, readOnlyRootFilesystem: true}
{{- else }}
securityContext: {{ toJson $chart.Values.securityContext }}
{{- end }}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
{{- end }}

{{- define "yr.container" -}}
{{- $chart := first . }}{{ $role := last . -}}
name: yr
{{ include "yr.image" . }}
  {{- if not $role.inPool }}
  - {name: YR_TOKEN, valueFrom: {secretKeyRef: {name: {{ include "yr.tokenSecret" $chart | quote }}, key: token}}}
  {{- end }}
  {{- range $chart.Values.env }}
  - {{ toJson . }}
  {{- end }}
envFrom: {{ toJson $chart.Values.envFrom }}
volumeMounts:
  - {name: data, mountPath: /var/lib/yuanrong}
  - {name: logs, mountPath: /var/log/yuanrong}
  - {name: tmp, mountPath: /tmp}
  {{- if $role.inPool }}
  - {name: join, mountPath: /etc/yuanrong/join, readOnly: true}
  {{- end }}
  {{- if $chart.Values.tlsSecret }}
  - {name: tls, mountPath: /etc/yuanrong/tls, readOnly: true}
  {{- end }}
  {{- range $chart.Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
readinessProbe:
  httpGet: {path: /health/ready, port: 22773, scheme: {{ include "yr.scheme" $chart }}}
  periodSeconds: 2
  timeoutSeconds: 2
terminationMessagePolicy: FallbackToLogsOnError
args:
  - start
  {{- if not $role.inPool }}
  - --block=true
  {{- end }}
  - --log-to-stdout
  - --output=json
  - --port-policy=FIX
  - --log-dir-prefix=/var/log/yuanrong
  - --state-dir=/var/lib/yuanrong/state
  - --set=values.node_id="$(POD_NAME)"
  - --set=values.local_ip="$(POD_IP)"
  {{- with include "yr.edition" $chart }}
  - --edition={{ . }}
  {{- end }}
  {{- with $chart.Values.publicPort }}
  - --set=values.frontend.public_port={{ int . }}
  {{- end }}
  {{- if $chart.Values.tlsSecret }}
  - --set=values.fs.tls.enable=true
  - --set=values.fs.tls.base_path="/etc/yuanrong/tls"
  - --set=values.fs.tls.cert_file="tls.crt"
  - --set=values.fs.tls.key_file="tls.key"
  {{- end }}
{{- end }}

{{/* The user's settings come after the chart's defaults, which they override. */}}
{{- define "yr.settings" -}}
  {{- range .Values.settings }}
- {{ printf "--set=%s" . | quote }}
  {{- end }}
{{- end }}

{{/* Two thirds of a quantity of memory, in MiB, rounded down to a multiple of 64. */}}
{{- define "yr.offeredMemory" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- $factor := get $units $unit | required (printf "the memory limit %v has an unknown unit" .) }}
{{- $mebibytes := div (mulf (trimSuffix $unit (toString .)) $factor | int64) 1048576 }}
{{- mul (div $mebibytes 96) 64 | max 64 }}
{{- end }}

{{/* Drains the node before its pod ends. It takes a list of the chart and the role's values. */}}
{{- define "yr.drainHook" -}}
{{- $chart := first . }}{{ $role := last . -}}
lifecycle:
  preStop:
    exec:
      # The drain waits for masters that are away, but not after `helm uninstall`, which also removes the Service.
      command:
        - sh
        - -c
        - |
          sleep {{ int $chart.Values.shutdownDelaySeconds }}
          yr leave --may-return --timeout={{ int $role.drainSeconds }}s &
          while sleep 1 && kill -0 $! 2>/dev/null; do
            getent hosts {{ $chart.Release.Name }}.{{ $chart.Release.Namespace }}.svc.{{ $chart.Values.clusterDomain }}. >/dev/null || yr nodes >/dev/null 2>&1 || kill $!
          done
          wait $!{{ if $role.inPool }} || yr stop # SIGTERM would begin a second drain{{ end }}
{{- end }}
