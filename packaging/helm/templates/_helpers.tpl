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

{{/* What the pods of masters and agents have in common. Both take a list of the chart and the role's values. */}}
{{- define "yr.pod" -}}
{{- $chart := first . }}{{ $role := last . -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson $chart.Values.imagePullSecrets }}
nodeSelector: {{ toJson $role.nodeSelector }}
tolerations: {{ toJson $role.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "yr.container" -}}
{{- $chart := first . }}{{ $role := last . -}}
name: yr
image: {{ required "set image: the one of `make image`, in your registry" $chart.Values.image | quote }}
resources: {{ toJson $role.resources }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  - {name: YR_TOKEN, valueFrom: {secretKeyRef: {name: {{ include "yr.tokenSecret" $chart | quote }}, key: token}}}
volumeMounts:
  - {name: data, mountPath: /var/lib/yuanrong}
readinessProbe:
  httpGet: {path: /health/ready, port: 22773}
  periodSeconds: 2
args:
  - start
  - --block=true
  - --output=json
  - --port-policy=FIX
  - --log-dir-prefix=/var/log/yuanrong
  - --state-dir=/var/lib/yuanrong/state
  - --set=values.node_id="$(POD_NAME)"
  - --set=values.local_ip="$(POD_IP)"
  {{- with $chart.Values.publicPort }}
  - --set=values.frontend.public_port={{ int . }}
  {{- end }}
  {{- range $chart.Values.settings }}
  - {{ printf "--set=%s" . | quote }}
  {{- end }}
{{- end }}
