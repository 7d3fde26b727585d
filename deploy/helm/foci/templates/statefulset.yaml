apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ .Values.replicas }}
  # Start all pods together, because a new cluster has no quorum until its nodes have contacted each
  # other. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/config.yaml") . | sha256sum }}
    spec:
      terminationGracePeriodSeconds: 20
      securityContext: {runAsNonRoot: true, runAsUser: 1025, runAsGroup: 1025, fsGroup: 1025}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: {{ .Release.Name }}}
      initContainers:
        # The layout is copied only on the first start. After that, the node keeps its copy up to
        # date.
        - name: prepare
          image: {{ .Values.image }}
          command:
            - sh
            - -euc
            - |
              umask 077
              cd /var/lib/foci
              [ -e layout.json ] || cp /secret/layout.json .
              cat /secret/cluster.key > cluster.key
              cat /secret/metrics.token > metrics.token
              sed "s/POD/$POD/" /config/foci.toml > foci.toml
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/foci}
            - {name: config, mountPath: /config}
            - {name: secret, mountPath: /secret}
      containers:
        - name: foci
          image: {{ .Values.image }}
          args: [serve, --config, /var/lib/foci/foci.toml]
          ports:
            - {name: foci, containerPort: {{ .Values.port }}}
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          startupProbe: # startup may have to read the entire log
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 360
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/foci}
            {{- if .Values.masterKeySecret }}
            - {name: master-key, mountPath: /etc/foci/keys, readOnly: true}
            {{- end }}
      volumes:
        {{- with .Values.masterKeySecret }}
        - name: master-key
          secret: {secretName: {{ . }}, defaultMode: 288} # mode 0440, for the pod's fsGroup
        {{- end }}
        - name: config
          configMap: {name: {{ .Release.Name }}}
        - name: secret
          secret: {secretName: {{ .Values.secret }}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage }}}
