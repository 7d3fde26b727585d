apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driverName | quote }}
spec:
  # Attaching a volume gives the node a credential for that volume.
  attachRequired: true
  podInfoOnMount: false
  {{- if and (eq (toString .Values.fsGroupPolicy) "File") .Values.staticFileSystems }}
  {{- fail "with the fsGroupPolicy File, a pod would change the group and the mode of every file in staticFileSystems: add --set fsGroupPolicy=ReadWriteOnceWithFSType" }}
  {{- end }}
  fsGroupPolicy: {{ .Values.fsGroupPolicy | default "ReadWriteOnceWithFSType" }}
  volumeLifecycleModes: [Persistent]
{{- range .Values.storageClasses }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .name }}
  {{- if .default }}
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
  {{- end }}
provisioner: {{ $.Values.driverName | quote }}
reclaimPolicy: {{ .reclaimPolicy | default "Delete" | quote }}
allowVolumeExpansion: true
{{- with .mountOptions }}
mountOptions: {{ toJson . }}
{{- end }}
{{- with .parameters }}
parameters:
  {{- range $key, $value := . }}
  {{- if and (eq $key "rootMode") (not (kindIs "string" $value)) }}
  {{- fail "YAML changes an octal number: write rootMode in quotes, such as \"0770\"" }}
  {{- end }}
  {{ quote $key }}: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- if and .Values.snapshotClass (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1") }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ .Values.snapshotClass | quote }}
driver: {{ .Values.driverName | quote }}
deletionPolicy: Delete
{{- end }}
