# The mount service runs all mount processes of a node, which end with its pod. It therefore has no probes, and a
# pod is replaced only when an administrator deletes it, or when an upgrade changes the protocol; see keep.yaml.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-mounter
  labels: {{ include "foci-csi.labels" (list . "mounter") }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{ include "foci-csi.labels" (list . "mounter") }}
  template:
    metadata:
      labels: {{ set (include "foci-csi.labels" (list . "mounter") | fromYaml) "foci-store.github.io/protocol" (include "foci-csi.protocol" .) | toJson }}
    spec:
      automountServiceAccountToken: false
      # A mount reads the signals and the system calls of the pods' processes from /proc.
      hostPID: true
      terminationGracePeriodSeconds: {{ .Values.mounter.terminationGracePeriodSeconds | int }}
      {{- include "foci-csi.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: mounter
          image: {{ .Values.image | quote }}
          args: [mounter]
          resources: {{ include "foci-csi.resources" (list .Values.mounter.resources "100m" "256Mi") }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: state, mountPath: /var/lib/foci-csi}
            - {name: kubelet, mountPath: {{ .Values.kubeletDir | quote }}, mountPropagation: Bidirectional}
      volumes:
        - {name: state, hostPath: {path: {{ include "foci-csi.stateDir" . | quote }}, type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: {{ .Values.kubeletDir | quote }}, type: Directory}}
