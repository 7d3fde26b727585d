{{- $v := include "foci.values" . | fromYaml }}
{{- $moreDisks := untilStep 2 (int (add1 $v.disks)) 1 }}
{{- $hasUsers := or $v.users $v.rootUser.secret }}
# Kubernetes refuses to change serviceName, podManagementPolicy, selector and volumeClaimTemplates, so they
# must stay as every released chart has rendered them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ int $v.replicas }}
  # Start all pods together, because a new cluster has no quorum until its nodes have contacted each
  # other. Updates still replace one pod at a time, unless they change the protocol.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {{ merge (dict "app" .Release.Name "foci-store.github.io/protocol" (include "foci.protocol" .)) (default dict $v.podLabels) | toJson }}
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/config.yaml") . | sha256sum }}
        {{- with $v.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Release.Name }}-node
      enableServiceLinks: false
      # A pod stops within seconds, unless the cluster cannot spare it, or it drains because replicas was lowered.
      # The 30 s beyond holdSeconds cover the preStop hook and the node's shutdown.
      terminationGracePeriodSeconds: {{ max (int $v.drainSeconds) (add (int $v.holdSeconds) 30) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1025
        runAsGroup: 1025
        fsGroup: 1025
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- range $name := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $v $name }}
      {{ $name }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if or $v.zones (ne $v.antiAffinity "none") }}
      affinity:
        {{- if eq $v.antiAffinity "soft" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: {{ .Release.Name }}}
        {{- else if eq $v.antiAffinity "hard" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: {{ .Release.Name }}}
        {{- end }}
        {{- with $v.zones }}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: {{ quote $v.zoneLabel }}, operator: In, values: {{ toJson . }}}
        {{- end }}
      {{- end }}
      {{- if $v.zones }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ quote $v.zoneLabel }}
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: {{ .Release.Name }}}
      {{- end }}
      containers:
        - name: foci
          image: {{ quote $v.image }}
          {{- with $v.imagePullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [pod, --dir, /var/lib/foci]
          env:
            - name: FOCI_POD
              value: |
                {{- include "foci.pod" . | nindent 16 }}
            - name: FOCI_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: FOCI_POD_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: FOCI_POD_ZONE
              valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" $v.zoneLabel | quote }}}}
            {{- if not (($v.resources).limits).memory }}
            # A kubelet evicts the pods that exceed their requests first, so the node sizes its buffers by its request.
            - name: FOCI_MEMORY
              valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: "1"}}
            {{- end }}
            # These two variables are for commands that run with kubectl exec.
            - {name: FOCI_REMOTE, value: "127.0.0.1:{{ int $v.port }}"}
            - {name: FOCI_CREDENTIAL, value: /var/lib/foci/admin.credential}
          ports:
            - {name: foci, containerPort: {{ int $v.port }}}
            - {name: metrics, containerPort: {{ int $v.metricsPort }}}
            {{- range $name := list "s3" "console" }}
            {{- $e := get $v $name }}
            {{- if ne $e.mode "off" }}
            - {name: {{ $name }}, containerPort: {{ int $e.port }}}
            {{- end }}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 20
          startupProbe: # startup may have to read the entire log
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 1
            failureThreshold: 3600
            terminationGracePeriodSeconds: 20
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          # The node keeps serving while the Services stop sending it requests.
          lifecycle:
            preStop:
              exec: {command: [sleep, "10"]}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          {{- /* The default is not in values.yaml, because Helm would merge it with the user's limits, and a request could exceed its limit. */}}
          resources: {{ default (dict "requests" (dict "cpu" "250m" "memory" "512Mi")) $v.resources | toJson }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/foci}
            {{- range $moreDisks }}
            - {name: disk{{ . }}, mountPath: /var/lib/foci/disk{{ . }}}
            {{- end }}
            {{- if $v.index.storage }}
            - {name: index, mountPath: /var/lib/foci-index}
            {{- end }}
            - {name: config, mountPath: /etc/foci/config, readOnly: true}
            {{- if $v.secret }}
            - {name: secret, mountPath: /etc/foci/given, readOnly: true}
            {{- end }}
            {{- if $v.masterKeySecret }}
            - {name: master-key, mountPath: /etc/foci/keys, readOnly: true}
            {{- end }}
            {{- if $hasUsers }}
            - {name: users, mountPath: /etc/foci/users, readOnly: true}
            {{- end }}
            {{- range $name := list "s3" "console" }}
            {{- $e := get $v $name }}
            {{- if and $e.tlsSecret (ne $e.mode "off") }}
            - {name: {{ $name }}-tls, mountPath: /etc/foci/{{ $name }}-tls, readOnly: true}
            {{- end }}
            {{- end }}
      # The mode 288 is 0440, for the pod's fsGroup.
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        {{- with $v.secret }}
        - name: secret
          secret: {secretName: {{ quote . }}, defaultMode: 288, optional: {{ eq . "foci" }}}
        {{- end }}
        {{- with $v.masterKeySecret }}
        - name: master-key
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- if $hasUsers }}
        # These Secrets are optional, so that the deletion of a user's Secret cannot keep a node from starting.
        - name: users
          projected:
            defaultMode: 288
            sources:
              {{- with $v.rootUser.secret }}
              - secret:
                  name: {{ quote . }}
                  optional: true
                  items:
                    - {key: {{ quote $v.rootUser.accessKeyKey }}, path: root/accessKey}
                    - {key: {{ quote $v.rootUser.secretKeyKey }}, path: root/secretKey}
              {{- end }}
              {{- range $i, $user := $v.users }}
              - secret:
                  name: {{ quote $user.secret }}
                  optional: true
                  items:
                    - {key: {{ default "secretKey" $user.secretKeyKey | quote }}, path: "{{ $i }}"}
              {{- end }}
        {{- end }}
        {{- range $name := list "s3" "console" }}
        {{- $e := get $v $name }}
        {{- if and $e.tlsSecret (ne $e.mode "off") }}
        - name: {{ $name }}-tls
          secret: {secretName: {{ quote $e.tlsSecret }}, defaultMode: 288}
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $disk := prepend $moreDisks 1 }}
    - metadata: {name: {{ if eq $disk 1 }}data{{ else }}disk{{ $disk }}{{ end }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ $v.storage }}}
    {{- end }}
    {{- if $v.index.storage }}
    - metadata: {name: index}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.index.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ $v.index.storage }}}
    {{- end }}
