{{- $texts := include "global.given" (list . "global.secretFlags") | fromJson }}
{{- $files := include "global.given" (list . "global.fileFlags") | fromJson }}
{{- if or $texts $files }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-worker
  namespace: {{ include "namespace" . }}
stringData: {{ toJson $texts }}
data: {{ toJson $files }}
{{- end }}
