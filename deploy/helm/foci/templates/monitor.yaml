{{- $v := include "foci.values" . | fromYaml }}
{{- if $v.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge (dict "app" .Release.Name) (default dict $v.serviceMonitor.labels) | toJson }}
spec:
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  endpoints:
    - port: metrics
      interval: {{ quote $v.serviceMonitor.interval }}
      authorization:
        credentials: {name: {{ $v.keysSecret }}, key: metrics.token}
      # The alerts in deploy/prometheus and the dashboard select the job "foci".
      relabelings:
        - {action: replace, targetLabel: job, replacement: foci}
{{- end }}
