{{/* The claims that an earlier release of this name has left, separated by spaces. Empty in an upgrade. */}}
{{- define "yr.earlierVolumes" -}}
{{- $found := list }}
{{- if and .Release.IsInstall .Values.masters.checkVolumes }}
{{- range $i := until 5 }}
{{- $name := printf "data-%s-master-%d" $.Release.Name $i }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $name }}
{{- $found = append $found $name }}
{{- end }}
{{- end }}
{{- end }}
{{- join " " $found }}
{{- end }}

{{/* Refuses an install whose masters could not start on those volumes. */}}
{{- define "yr.checkVolumes" -}}
{{- with include "yr.earlierVolumes" . }}
{{- $found := printf "an earlier release has left the volumes %s" . }}
{{- $orElse := printf "`kubectl -n %s delete pvc %s` discards their data, and masters.checkVolumes=false skips this check" $.Release.Namespace . }}
{{- $replicas := int $.Values.masters.replicas }}
{{- if ne (len (splitList " " .)) $replicas }}
{{- fail (printf "%s, but masters.replicas is %d. Set the earlier number; %s" $found $replicas $orElse) }}
{{- end }}
{{- $secret := include "yr.tokenSecret" $ }}
{{- if not (or $.Values.tokenSecret (lookup "v1" "Secret" $.Release.Namespace $secret)) }}
{{- fail (printf "%s, but the Secret %s with their token is gone. Give that token with tokenSecret; %s" $found $secret $orElse) }}
{{- end }}
{{- end }}
{{- end }}
