apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driverName | quote }}
spec:
  # Attaching a volume gives the node a credential for that volume.
  attachRequired: true
  podInfoOnMount: false
  # By default, the kubelet ignores fsGroup for ReadWriteMany volumes.
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent]
{{- range $class := .Values.storageClasses }}
{{- range $key, $_ := omit $class "name" "default" "reclaimPolicy" "parameters" "mountOptions" }}
{{- fail (printf "storageClasses has the unknown field %s: use name, default, reclaimPolicy, parameters or mountOptions" $key) }}
{{- end }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ required "each entry of storageClasses needs a name" .name | quote }}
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
