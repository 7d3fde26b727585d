# This headless service gives each pod a DNS name. Nodes discover each other through its SRV record,
# which includes pods that are not ready yet.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {app: {{ .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: foci, port: {{ .Values.port }}}
    - {name: metrics, port: {{ .Values.metricsPort }}}
