{{- range $name, $_ := .Values.pools }}
{{- $role := include "yr.poolRole" (list $ $name) | fromJson }}
---
apiVersion: v1
kind: PodTemplate
metadata:
  name: {{ $.Release.Name }}-pool-{{ $name }}
  labels: {{- include "yr.labels" $ | nindent 4 }}
template:
  {{- $metadata := include "yr.podMetadata" (list $ "pool") | fromYaml }}
  {{- /* The leader removes idle pods itself, so a pod that an autoscaler would evict is a busy one. */}}
  {{- $stay := dict "karpenter.sh/do-not-disrupt" "true" "cluster-autoscaler.kubernetes.io/safe-to-evict" "false" }}
  {{- $annotations := mergeOverwrite $stay ($metadata.annotations | default dict) ($role.podAnnotations | default dict) }}
  metadata: {{ set $metadata "annotations" $annotations | toJson }}
  spec: {{- include "yr.pod" (list $ $role) | nindent 4 }}
      - {name: data, emptyDir: {}}
      - {name: join, emptyDir: {}} # the leader replaces it by the Secret with the pod's credential
    restartPolicy: Never
    # After a drain that has failed, a stop takes up to 30 s for the keys and 45 s for the rest.
    terminationGracePeriodSeconds: {{ add $.Values.shutdownDelaySeconds $role.drainSeconds 75 }}
    containers:
      - {{- include "yr.container" (list $ $role) | nindent 8 }}
          {{- include "yr.settings" $ | nindent 10 }}
          - --pool-credential=/etc/yuanrong/join/credential
          - --set=values.host_ip="$(POD_IP)"
        {{- include "yr.drainHook" (list $ $role) | nindent 8 }}
{{- $available := ternary $role.minAvailable (sub (int $role.min) 1) (hasKey $role "minAvailable") | int }}
{{- if gt $available 0 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-pool-{{ $name }}
  labels: {{- include "yr.labels" $ | nindent 4 }}
spec:
  minAvailable: {{ $available }} # maxUnavailable needs a controller whose size Kubernetes can read
  selector:
    matchLabels: {{- include "yr.labels" $ | nindent 6 }}
      yr.pool: {{ $name }}
{{- end }}
{{- end }}
{{- if .Values.pools }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-master
  labels: {{- include "yr.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}-pools
  labels: {{- include "yr.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, list, delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [podtemplates]
    verbs: [get]
    resourceNames:
      {{- range $name, $_ := .Values.pools }}
      - {{ $.Release.Name }}-pool-{{ $name }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}-pools
  labels: {{- include "yr.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-pools}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}-master, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
