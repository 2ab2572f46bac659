apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-masters
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # masters find each other before they are ready
  selector: {{- include "yr.labels" . | nindent 4 }}
    app.kubernetes.io/component: master
  ports:
    - {name: master, port: 22770}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "yr.labels" . | nindent 4 }}
spec:
  # A login to the dashboard, and a driver's session, stay with one master.
  sessionAffinity: ClientIP
  selector: {{- include "yr.labels" . | nindent 4 }}
    app.kubernetes.io/component: master
  ports:
    - {name: services, port: 8888}
    - {name: dashboard, port: 9080}
    - {name: master, port: 22770}
    - {name: meta, port: 31182}
{{- with .Values.publicPort }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}-public
  labels: {{- include "yr.labels" $ | nindent 4 }}
  annotations: {{ toJson $.Values.publicServiceAnnotations }}
spec:
  type: {{ quote $.Values.publicServiceType }}
  selector: {{- include "yr.labels" $ | nindent 4 }}
  ports:
    - {name: public, port: {{ int . }}}
{{- end }}
