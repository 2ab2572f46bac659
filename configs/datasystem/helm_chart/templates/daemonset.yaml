apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-worker
  labels:
    app: {{ .Release.Name }}-worker
spec:
  selector:
    matchLabels:
      app: {{ .Release.Name }}-worker
  template:
    metadata:
      labels:
        app: {{ .Release.Name }}-worker
    spec:
      # Other workers and clients reach it at the node's own address, and clients of the node through a socket.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: {{ int .Values.gracePeriod }}
      {{- if .Values.nodeSelector }}
      nodeSelector:
        {{- range $name, $value := .Values.nodeSelector }}
        {{ $name }}: {{ printf "%q" $value }}
        {{- end }}
      {{- end }}
      containers:
        - name: worker
          image: {{ required "set image: one in which datasystem_worker is in PATH" .Values.image | printf "%q" }}
          command:
            - datasystem_worker
            - --worker_address=$(HOST_IP):{{ .Values.port }}
            - {{ required "set etcdAddress, HOST:PORT" .Values.etcdAddress | printf "--etcd_address=%s" | printf "%q" }}
            - {{ printf "--cluster_name=%s" .Values.clusterName | printf "%q" }}
            - --shared_memory_size_mb={{ int .Values.sharedMemoryMB }}
            - --unix_domain_socket_dir={{ .Values.socketDir }}
            - --rocksdb_store_dir={{ .Values.stateDir }}
            - --log_dir={{ .Values.stateDir }}/logs
            - --health_check_path=/tmp/healthy
            - --ready_check_path=/tmp/ready
            - --enable_lossless_data_exit_mode=true
            {{- with .Values.allowedUsers }}
            - "--allowed_users={{ range $i, $id := . }}{{ if $i }},{{ end }}{{ toJson $id | trimAll "\"" }}{{ end }}"
            {{- end }}
            {{- with .Values.allowedGroups }}
            - "--allowed_groups={{ range $i, $id := . }}{{ if $i }},{{ end }}{{ toJson $id | trimAll "\"" }}{{ end }}"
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
          readinessProbe:
            exec:
              command: ["test", "-e", "/tmp/ready"]
            periodSeconds: 2
          livenessProbe:
            tcpSocket:
              port: {{ .Values.port }}
            initialDelaySeconds: 60
            periodSeconds: 10
          resources:
            requests:
              cpu: {{ .Values.cpu }}
              memory: {{ int .Values.sharedMemoryMB }}Mi
            limits:
              memory: {{ add .Values.sharedMemoryMB .Values.otherMemoryMB }}Mi
          volumeMounts:
            - name: sockets
              mountPath: {{ .Values.socketDir }}
            - name: state
              mountPath: {{ .Values.stateDir }}
            {{- if .Values.sharedClaim }}
            - name: shared
              mountPath: /mnt/shared
            {{- end }}
      volumes:
        {{- with .Values.sharedClaim }}
        - name: shared
          persistentVolumeClaim:
            claimName: {{ printf "%q" . }}
        {{- end }}
        - name: sockets
          hostPath:
            path: {{ .Values.socketDir }}
            type: DirectoryOrCreate
        - name: state
          hostPath:
            path: {{ .Values.stateDir }}
            type: DirectoryOrCreate
