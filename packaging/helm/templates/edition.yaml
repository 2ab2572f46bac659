{{- with include "yr.edition" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-edition
  labels: {{- include "yr.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  edition: {{ quote . }}
{{- end }}
