{{- if not .Values.tokenSecret }}
{{- $name := include "yr.tokenSecret" . }}
{{- $bringsTLS := and (include "yr.isNewCluster" .) (eq (include "yr.scheme" .) "HTTPS") (not .Values.tlsSecret) }}
{{- $new := print (empty $bringsTLS | ternary "" "yrtls1.") (randAlphaNum 32) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  token: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "token" (b64enc $new) | quote }}
{{- end }}
