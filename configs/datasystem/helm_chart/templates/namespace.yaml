{{- if eq (include "global" (list . "autoCreatedNamespace")) "true" }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ include "namespace" . }}
{{- end }}
