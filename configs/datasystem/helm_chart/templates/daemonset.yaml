{{- include "global.check" . }}
{{- $global := .Values.global | default dict }}
{{- $resources := ($global.resources).datasystemWorker | default dict }}
{{- $image := .Values.image }}
{{- with ($global.images).datasystem }}
{{- $image = list ($global.imageRegistry | default "" | trimSuffix "/") . | compact | join "/" }}
{{- end }}
{{- $etcd := ($global.etcd).etcdAddress | default .Values.etcdAddress }}
{{- $cluster := $global.clusterName | default .Values.clusterName }}
{{- $port := ($global.port).datasystemWorker | default .Values.port | int }}
{{- $sharedMB := $resources.sharedMemory | default .Values.sharedMemoryMB | int }}
{{- $socketDir := ($global.ipc).udsDir | default .Values.socketDir }}
{{- $stateDir := ($global.metadata).rocksdbStoreDir | default .Values.stateDir }}
{{- $logDir := ($global.log).logDir | default (printf "%s/logs" $stateDir) }}
{{- $nodeSelector := ($global.affinity).nodeSelector | default .Values.nodeSelector }}
{{- $secrets := include "global.given" (list . "global.secretFlags") | fromJson }}
{{- $files := include "global.given" (list . "global.fileFlags") | fromJson }}
{{- $mounts := list }}
{{- with ($global.log).logDir }}{{ $mounts = list (dict "hostPath" . "mountPath" .) }}{{ end }}
{{- range $global.mount }}{{ if and .hostPath .mountPath }}{{ $mounts = append $mounts . }}{{ end }}{{ end }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-worker
  namespace: {{ include "namespace" . }}
  labels:
    app: {{ .Release.Name }}-worker
spec:
  updateStrategy:
    rollingUpdate: {maxUnavailable: {{ $global.maxUnavailable | default 1 | toJson }}}
  selector:
    matchLabels:
      app: {{ .Release.Name }}-worker
  template:
    metadata:
      annotations: {{ $global.annotations | default dict | toJson }}
      labels:
        app: {{ .Release.Name }}-worker
    spec:
      # Other workers and clients reach it at the node's own address, and clients of the node through a socket.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: {{ $global.terminationGracePeriodSeconds | default .Values.gracePeriod | int }}
      {{- if $nodeSelector }}
      nodeSelector:
        {{- range $name, $value := $nodeSelector }}
        {{ $name }}: {{ printf "%q" $value }}
        {{- end }}
      {{- end }}
      tolerations: {{ ($global.affinity).tolerations | default list | toJson }}
      affinity: {nodeAffinity: {{ ($global.affinity).nodeAffinity | default dict | toJson }}}
      securityContext: {runAsUser: {{ int .Values.runAsUser }}}
      containers:
        - name: worker
          image: {{ required "set image: one in which datasystem_worker is in PATH" $image | printf "%q" }}
          command:
            - datasystem_worker
            - --worker_address=$(HOST_IP):{{ $port }}
            - {{ required "set etcdAddress, HOST:PORT" $etcd | printf "--etcd_address=%s" | printf "%q" }}
            - {{ printf "--cluster_name=%s" $cluster | printf "%q" }}
            - --shared_memory_size_mb={{ $sharedMB }}
            - --unix_domain_socket_dir={{ $socketDir }}
            - --rocksdb_store_dir={{ $stateDir }}
            - --log_dir={{ $logDir }}
            - --health_check_path=/tmp/healthy
            - --ready_check_path=/tmp/ready
            - --enable_lossless_data_exit_mode={{ include "global" (list . "gracefulShutdown.enableLosslessDataExitMode") | default "true" }}
            {{- with .Values.allowedUsers }}
            - "--allowed_users={{ range $i, $id := . }}{{ if $i }},{{ end }}{{ toJson $id | trimAll "\"" }}{{ end }}"
            {{- end }}
            {{- with concat (.Values.allowedGroups | default list) (list $global.fsGid | compact) }}
            - "--allowed_groups={{ range $i, $id := . }}{{ if $i }},{{ end }}{{ toJson $id | trimAll "\"" }}{{ end }}"
            {{- end }}
            {{- range $flag, $value := include "global.given" (list . "global.flags") | fromJson }}
            - {{ printf "--%s=%s" $flag $value | quote }}
            {{- end }}
            {{- range $flag, $_ := $secrets }}
            - --{{ $flag }}=$({{ $flag }})
            {{- end }}
            {{- range $flag, $_ := $files }}
            - --{{ $flag }}=/etc/datasystem/{{ $flag }}
            {{- end }}
            {{- if .Values.sharedClaim }}
            - --l2_cache_type=sfs
            - --sfs_path=/mnt/shared
            {{- end }}
            {{- range .Values.flags }}
            - {{ printf "%q" . }}
            {{- end }}
          env:
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- range $flag, $_ := $secrets }}
            - {name: {{ $flag }}, valueFrom: {secretKeyRef: {name: {{ $.Release.Name }}-worker, key: {{ $flag }}}}}
            {{- end }}
          readinessProbe:
            exec:
              command: ["test", "-e", "/tmp/ready"]
            periodSeconds: 2
          livenessProbe:
            tcpSocket:
              port: {{ $port }}
            initialDelaySeconds: 60
            periodSeconds: 10
          resources:
            requests:
              cpu: {{ ($resources.requests).cpu | default .Values.cpu }}
              memory: {{ ($resources.requests).memory | default (printf "%dMi" $sharedMB) }}
            limits:
              memory: {{ ($resources.limits).memory | default (add $sharedMB .Values.otherMemoryMB | printf "%dMi") }}
              {{- with ($resources.limits).cpu }}
              cpu: {{ . }}
              {{- end }}
          volumeMounts:
            {{- range $i, $mount := $mounts }}
            - {name: mount-{{ $i }}, mountPath: {{ quote $mount.mountPath }}}
            {{- end }}
            {{- if $files }}
            - {name: secret, mountPath: /etc/datasystem, readOnly: true}
            {{- end }}
            - name: sockets
              mountPath: {{ $socketDir }}
            - name: state
              mountPath: {{ $stateDir }}
            {{- if .Values.sharedClaim }}
            - name: shared
              mountPath: /mnt/shared
            {{- end }}
      volumes:
        {{- range $i, $mount := $mounts }}
        - {name: mount-{{ $i }}, hostPath: {path: {{ quote $mount.hostPath }}, type: DirectoryOrCreate}}
        {{- end }}
        {{- if $files }}
        - {name: secret, secret: {secretName: {{ .Release.Name }}-worker}}
        {{- end }}
        {{- with .Values.sharedClaim }}
        - name: shared
          persistentVolumeClaim:
            claimName: {{ printf "%q" . }}
        {{- end }}
        - name: sockets
          hostPath:
            path: {{ $socketDir }}
            type: DirectoryOrCreate
        - name: state
          hostPath:
            path: {{ $stateDir }}
            type: DirectoryOrCreate
