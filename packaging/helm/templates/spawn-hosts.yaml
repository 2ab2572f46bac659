{{- range $name, $host := .Values.spawnHosts }}
{{- $_ := required (printf "set spawnHosts.%s.image" $name) $host.image }}
{{- $component := printf "spawn-%s" $name }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $component }}
  labels: {{- include "yr.labels" $ | nindent 4 }}
spec: {{- include "yr.spawnHost" (list $ $component $host) | nindent 2 }}
{{- end }}
