apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  foci.toml: |
    cluster = "{{ .Values.cluster }}"
    name = "POD"
    key = "cluster.key"
    log_format = "json"
    metrics = "0.0.0.0:{{ .Values.metricsPort }}"
    metrics_token = "metrics.token"
    seeds = ["srv:_foci._tcp.{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.domain }}"]
    {{- if .Values.masterKeySecret }}
    encryption.master_key_file = "/etc/foci/keys/master.key"
    {{- end }}
    {{- .Values.settings | nindent 4 }}
    [[address]]
    addr = "POD.{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.domain }}:{{ .Values.port }}:2-0"
    listen = "0.0.0.0:{{ .Values.port }}"
