# The node service handles the kubelet's requests. It runs no mount, so it can restart at any time.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-node
  labels: {{ include "foci-csi.labels" (list . "node") }}
spec:
  selector:
    matchLabels: {{ include "foci-csi.labels" (list . "node") }}
  template:
    metadata:
      labels: {{ include "foci-csi.labels" (list . "node") }}
    spec:
      automountServiceAccountToken: false
      # Before the service replaces a dead mount, it reads the containers' mount tables from /proc.
      hostPID: true
      {{- include "foci-csi.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: driver
          image: {{ .Values.image | quote }}
          args:
            - node
            {{- include "foci-csi.connection" . | nindent 12 }}
            - --node-name=$(NODE_NAME)
            - {{ printf "--kubelet-dir=%s" .Values.kubeletDir | quote }}
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {{ include "foci-csi.resources" (list .Values.node.resources "10m" "32Mi") }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: state, mountPath: /var/lib/foci-csi}
            - {name: kubelet, mountPath: {{ .Values.kubeletDir | quote }}, mountPropagation: Bidirectional}
        - name: registrar
          image: {{ .Values.sidecars.registrar | quote }}
          args:
            - --csi-address=/csi/csi.sock
            - {{ printf "--kubelet-registration-path=%s/plugins/%s/csi.sock" .Values.kubeletDir .Values.driverName | quote }}
          resources: {{ include "foci-csi.resources" (list .Values.sidecars.resources "10m" "32Mi") }}
          # With SELinux, only a privileged container can connect to the socket of a privileged container.
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: "{{ .Values.kubeletDir }}/plugins/{{ .Values.driverName }}", type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: {{ include "foci-csi.stateDir" . | quote }}, type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: {{ .Values.kubeletDir | quote }}, type: Directory}}
        - {name: registration, hostPath: {path: "{{ .Values.kubeletDir }}/plugins_registry", type: Directory}}
