{{/* The values under `global` are those of openYuanrong's chart. Each one that is set replaces this chart's own. */}}

{{/* The text of a value under `global`, or nothing. It takes a list of the chart and a path such as "etcd.etcdAddress". */}}
{{- define "global" -}}
{{- $value := (first .).Values.global }}
{{- range splitList "." (last .) }}{{ $value = get ($value | default dict) . }}{{ end }}
{{- if kindIs "string" $value }}{{ $value }}{{ else if not (kindIs "invalid" $value) }}{{ toJson $value }}{{ end }}
{{- end }}

{{/* The flag of datasystem_worker that each value sets. */}}
{{- define "global.flags" -}}
hostIdEnvName: host_id_env_name
etcd.enableEtcdAuth: enable_etcd_auth
etcd.etcdTargetNameOverride: etcd_target_name_override
etcd.etcdUsername: etcd_username
spill.spillDirectory: spill_directory
spill.spillSizeLimit: spill_size_limit
spill.spillFileMaxSizeMb: spill_file_max_size_mb
log.logLevel: v
log.minLogLevel: minloglevel
log.maxLogSize: max_log_size
log.maxLogFileNum: max_log_file_num
log.logRetentionDay: log_retention_day
log.logCompress: log_compress
l2Cache.l2CacheType: l2_cache_type
l2Cache.distributedDisk.path: distributed_disk_path
l2Cache.obs.obsEndpoint: obs_endpoint
l2Cache.obs.obsBucket: obs_bucket
l2Cache.obs.obsHttpsEnabled: obs_https_enabled
reliability.nodeTimeoutS: node_timeout_s
gracefulShutdown.dataMigrateRateLimitMb: data_migrate_rate_limit_mb
akSk.skipAuthenticate: skip_authenticate
{{- end }}

{{/* The same for values that a Secret holds. */}}
{{- define "global.secretFlags" -}}
etcd.etcdPassword: etcd_password
l2Cache.obs.obsAccessKey: obs_access_key
l2Cache.obs.obsSecretKey: obs_secret_key
akSk.systemAccessKey: system_access_key
akSk.systemSecretKey: system_secret_key
akSk.tenantAccessKey: tenant_access_key
akSk.tenantSecretKey: tenant_secret_key
{{- end }}

{{/* The same for files, whose values are in base64. */}}
{{- define "global.fileFlags" -}}
etcd.etcdCa: etcd_ca
etcd.etcdCert: etcd_cert
etcd.etcdKey: etcd_key
{{- end }}

{{/* The values that are set, by their flags, as JSON. It takes a list of the chart and one of the three names above. */}}
{{- define "global.given" -}}
{{- $chart := first . }}{{ $given := dict }}
{{- range $path, $flag := include (last .) $chart | fromYaml }}
{{- with include "global" (list $chart $path) }}{{ $_ := set $given $flag . }}{{ end }}
{{- end }}
{{- toJson $given }}
{{- end }}

{{/* Values that promise something which the worker does not offer, and what to do instead. */}}
{{- define "global.refused" -}}
etcd.passphraseValue: give etcdKey unencrypted
akSk.systemDataKey: give the secret keys unencrypted
rpc.enableCurveZmq: use the access keys of akSk
tenantAuth.authorizationEnable: use the access keys of akSk
security.scEncryptSecretKey: leave it empty
l2Cache.sfsTurbo.endpoint: create a PersistentVolumeClaim, and name it in sharedClaim
l2Cache.obs.cloudServiceTokenRotation.enable: give obsAccessKey and obsSecretKey
multiSpec: install one release for each size, each with its own nodeSelector
{{- end }}

{{- define "global.check" -}}
{{- range $path, $advice := include "global.refused" . | fromYaml }}
{{- if not (has (include "global" (list $ $path)) (list "" "false" "[]")) }}
{{- fail (printf "global.%s is not offered; %s" $path $advice) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "namespace" -}}
{{ include "global" (list . "namespace") | default .Release.Namespace | quote }}
{{- end }}
