{{- $sidecars := dict
  "provisioner" (list "--extra-create-metadata" "--default-fstype=foci")
  "attacher" (list)
  "resizer" (list "--handle-volume-inuse-error=false") }}
{{- if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}
{{- $_ := set $sidecars "snapshotter" (list) }}
{{- end }}
# The controller is the only pod with the key that signs credentials. Running mounts do not need it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-controller
  labels: {{ include "foci-csi.labels" (list . "controller") }}
spec:
  replicas: 1
  selector:
    matchLabels: {{ include "foci-csi.labels" (list . "controller") }}
  template:
    metadata:
      labels: {{ include "foci-csi.labels" (list . "controller") }}
    spec:
      serviceAccountName: {{ .Release.Name }}-controller
      {{- include "foci-csi.placement" (list . .Values.controller) | nindent 6 }}
      securityContext: {runAsNonRoot: true, runAsUser: 1025, runAsGroup: 1025, fsGroup: 1025, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: driver
          image: {{ .Values.image | quote }}
          args:
            - controller
            {{- include "foci-csi.connection" . | nindent 12 }}
            {{- if .Values.foci.separateAuthority }}
            - --ca=/keys/ca.pem
            - --ca-key=/keys/ca.key
            {{- else }}
            - --cluster-key=/keys/cluster.key
            {{- end }}
            {{- range .Values.staticFileSystems }}
            - {{ printf "--static=%v" . | quote }}
            {{- end }}
          resources: {{ include "foci-csi.resources" (list .Values.controller.resources "50m" "128Mi") }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: scratch, mountPath: /tmp}
        {{- range $name, $flags := $sidecars }}
        - name: {{ $name }}
          image: {{ index $.Values.sidecars $name | quote }}
          args: {{ concat (list "--csi-address=/csi/csi.sock" "--leader-election" "--timeout=2m") $flags | toJson }}
          resources: {{ include "foci-csi.resources" (list $.Values.sidecars.resources "10m" "32Mi") }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: scratch, emptyDir: {}}
        - name: keys
          secret:
            secretName: {{ .Values.foci.secret | default (printf "%s-keys" .Values.foci.release) | quote }}
            defaultMode: 0440
            items:
              {{- range .Values.foci.separateAuthority | ternary (list "ca.pem" "ca.key") (list "cluster.key") }}
              - {key: {{ . }}, path: {{ . }}}
              {{- end }}
