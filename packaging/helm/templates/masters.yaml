{{- $replicas := int .Values.masters.replicas }}
{{- if not (has $replicas (list 1 3 5)) }}
{{- fail "masters.replicas must be 1, 3 or 5" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-master" .Release.Name) }}
{{- if not (has (int .spec.replicas) (list 0 $replicas)) }}
{{- fail "masters.replicas cannot be changed: the masters were founded with their number" }}
{{- end }}
{{- end }}
{{- include "yr.checkVolumes" . }}
{{- /* Some releases of Kubernetes ignore minReadySeconds under the policy Parallel, so the master that ends next waits. */}}
{{- $delay := int .Values.shutdownDelaySeconds }}
{{- if gt $replicas 1 }}
{{- $delay = max $delay .Values.masters.minReadySeconds }}
{{- end }}
{{- $role := deepCopy .Values.masters }}
{{- if .Values.pools }}
{{- $_ := set $role "apiAccount" (printf "%s-master" .Release.Name) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-master
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ .Release.Name }}-masters
  podManagementPolicy: Parallel # none is ready without a majority
  selector:
    matchLabels: {{- include "yr.labels" . | nindent 6 }}
      app.kubernetes.io/component: master
  template:
    metadata: {{- include "yr.podMetadata" (list . "master") | nindent 6 }}
    spec: {{- include "yr.pod" (list . $role) | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $delay .Values.masters.handoverSeconds 45 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "yr.labels" . | nindent 14 }}
              app.kubernetes.io/component: master
      initContainers:
        # A master that joins gets keys and requests at once, so the others must be able to find it by then.
        # The final dot skips /etc/hosts. Ten answers in a row are likely to have come from every DNS server.
        - name: wait-for-dns
          {{- include "yr.image" (list . .Values.masters) | nindent 10 }}
          command:
            - sh
            - -c
            - |
              trap exit TERM
              right=0
              for _ in `seq 450`; do
                if getent ahosts "$POD_NAME.{{ include "yr.domain" . }}." | grep -q "^$POD_IP "; then right=`expr $right + 1`; else right=0; fi
                [ $right -lt 10 ] || exit 0
                sleep 0.2
              done
              echo "DNS does not have this pod's address after 90 s; starting all the same"
      containers:
        - {{- include "yr.container" (list . .Values.masters) | nindent 10 }}
            {{- include "yr.settings" . | nindent 12 }}
            {{- include "yr.poolSettings" . | nindent 12 }}
            - --master
            {{- if gt $replicas 1 }}
            - --masters={{ include "yr.masters" . }}
            {{- end }}
            - --set=values.host_ip="$(POD_NAME).{{ include "yr.domain" . }}"
            - --set=values.cpu_num=1
            - --set=values.stop_handover_seconds={{ int .Values.masters.handoverSeconds }}
          lifecycle:
            preStop:
              exec:
                command: [sleep, "{{ $delay }}"]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.masters.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.masters.storage }}}
{{- if gt $replicas 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-master
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "yr.labels" . | nindent 6 }}
      app.kubernetes.io/component: master
{{- end }}
