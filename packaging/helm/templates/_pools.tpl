{{/* A pool's values over those of the agents, as JSON. It takes a list of the chart and the pool's name. */}}
{{- define "yr.poolRole" -}}
{{- $chart := first . }}{{ $name := last . }}
{{- $role := omit $chart.Values.agents "replicas" }}
{{- $known := concat (keys $role) (list "min" "max" "idleSeconds" "startTimeoutSeconds" "preemptionCommand" "labels" "customResources" "podAnnotations" "minAvailable" "keepWorkers") }}
{{- range $key, $value := get $chart.Values.pools $name }}
{{- if not (has $key $known) }}
{{- fail (printf "pools.%s.%s is unknown; a pool has %s" $name $key (sortAlpha $known | join ", ")) }}
{{- end }}
{{- $_ := set $role $key $value }}
{{- end }}
{{- set $role "inPool" true | toJson }}
{{- end }}

{{/* The masters' arguments that describe the pools. Numbers, texts and lists are the same in JSON and TOML. */}}
{{- define "yr.poolSettings" -}}
{{- range $name, $_ := .Values.pools }}
{{- $role := include "yr.poolRole" (list $ $name) | fromJson }}
{{- $limits := ($role.resources).limits | default dict }}
{{- $cpu := required (printf "set pools.%s.resources.limits.cpu" $name) $limits.cpu | toString }}
{{- $memory := required (printf "set pools.%s.resources.limits.memory" $name) $limits.memory }}
{{- $settings := dict
  "provider" "kubernetes"
  "pod_template" (printf "%s-pool-%s" $.Release.Name $name)
  "cpus" (divf (trimSuffix "m" $cpu) (ternary 1000 1 (hasSuffix "m" $cpu)))
  "memory" (include "yr.offeredMemory" $memory)
  "gpus" (get $limits "nvidia.com/gpu" | int)
  "min" $role.min
  "max" (required (printf "set pools.%s.max" $name) $role.max)
  "idle_seconds" $role.idleSeconds
  "start_timeout_seconds" $role.startTimeoutSeconds
  "keep_workers" $role.keepWorkers
  "drain_seconds" $role.drainSeconds
  "preemption_command" $role.preemptionCommand }}
{{- range $key, $value := $role.labels }}
{{- $_ := set $settings (printf "labels.%q" $key) $value }}
{{- end }}
{{- range $key, $value := $role.customResources }}
{{- $_ := set $settings (printf "resources.%q" $key) $value }}
{{- if hasPrefix "GPU/" $key }}{{ $_ := unset $settings "gpus" }}{{ end }}
{{- end }}
{{- range $key, $value := $settings }}
{{- if not (kindIs "invalid" $value) }}
- {{ printf "--set=pools.%s.%s=%s" $name $key (toJson $value) | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
