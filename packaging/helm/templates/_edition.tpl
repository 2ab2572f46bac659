{{/* Not empty if the chart can tell that this release begins a new cluster. */}}
{{- define "yr.isNewCluster" -}}
{{- if and .Release.IsInstall (not (include "yr.earlierVolumes" .)) }}
{{- $token := lookup "v1" "Secret" .Release.Namespace (include "yr.tokenSecret" .) }}
{{- $sawNoVolumes := and $token .Values.masters.checkVolumes }}{{/* `helm template` sees neither tokens nor volumes. */}}
{{- $makesToken := not (or $token .Values.tokenSecret) }}
{{- if or $sawNoVolumes $makesToken }}true{{ end }}
{{- end }}
{{- end }}

{{/* The edition with which the cluster began, or nothing. A ConfigMap keeps it for upgrades and for kept volumes. */}}
{{- define "yr.edition" -}}
{{- $named := .Values.edition | default "" | toString }}
{{- if include "yr.isNewCluster" . }}
{{- $named | default "0.6" }}
{{- else }}
{{- $kept := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-edition" .Release.Name) | dig "data" "edition" "" }}
{{- $masters := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-master" .Release.Name) }}
{{- if and $named (or $masters (include "yr.earlierVolumes" .)) (ne $named ($kept | default "0.4")) }}
{{- fail (printf "edition counts only for a new cluster; leave it out, and run `yr edition set %s` in a pod" $named) }}
{{- end }}
{{- $named | default $kept }}
{{- end }}
{{- end }}

{{/* HTTPS if the nodes use TLS, and otherwise HTTP. */}}
{{- define "yr.scheme" -}}
{{- $settings := join "," .Values.settings | nospace }}
{{- $turnedOn := or .Values.tlsSecret (regexMatch `values\.fs\.tls\.(from_token|enable)="?true` $settings) }}
{{- $turnedOff := regexMatch `values\.fs\.tls\.(from_token|enable)="?false` $settings }}
{{- $byEdition := not (has (include "yr.edition" .) (list "" "0.4")) }}
{{- if or $turnedOn (and $byEdition (not $turnedOff)) }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}
