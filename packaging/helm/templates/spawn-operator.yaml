{{- if (.Values.spawnOperator).enabled }}
{{- /* The name does not have the release's, so that Helm refuses a second operator in a namespace. */}}
{{- $name := "yr-spawn-operator" }}
{{- $role := omit .Values.spawnOperator "enabled" }}
{{- $host := include "yr.spawnHost" (list . "actor-host" (pick $role "nodeResources")) | fromYaml }}
{{- $call := include "yr.actorsCommand" (list . "call" $role) | fromYaml }}
{{- $templates := dict "host" $host "call" $call | toJson }}
{{- $pod := include "yr.actorsCommand" (list . "operator" (set $role "apiAccount" $name)) | fromYaml }}
{{- $annotations := merge (dict "yr.templates" (sha256sum $templates)) ($pod.metadata.annotations | default dict) }}
{{- $_ := set $pod.metadata "annotations" $annotations -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
data:
  templates.json: {{ quote $templates }}
  config.toml: |
    {{- if .Values.tlsSecret }}
    [values.fs.tls]
    enable = true
    base_path = "/etc/yuanrong/tls"
    cert_file = "tls.crt"
    key_file = "tls.key"
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate} # two operators with different templates would undo each other's changes
  selector:
    matchLabels: {{- include "yr.spawnOperatorLabels" . | nindent 6 }}
      app.kubernetes.io/component: operator
  template: {{ toJson $pod }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
rules:
  - {apiGroups: [spawn-eigr.io], resources: [actorsystems, actorhosts, activators], verbs: [list]}
  - {apiGroups: [spawn-eigr.io], resources: [actorsystems/status, actorhosts/status, activators/status], verbs: [patch]}
  - {apiGroups: [apps], resources: [deployments], verbs: [get, list, create, patch]}
  - {apiGroups: [""], resources: [services], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [batch], resources: [cronjobs], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [list]} # to say why a resource is not ready
  - {apiGroups: [""], resources: [secrets], verbs: [get]} # the passwords of brokers
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
