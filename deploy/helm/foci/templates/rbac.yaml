{{- $v := include "foci.values" . | fromYaml }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-node
  labels: {app: {{ .Release.Name }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}-node
  labels: {app: {{ .Release.Name }}}
rules:
  # The pods keep the cluster's keys in this Secret. They create it with a server-side apply, which resourceNames can restrict.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $v.keysSecret }}]
    verbs: [get, create, patch]
  # A pod reads the number of replicas when it creates the cluster, and when it is asked to stop.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ .Release.Name }}]
    verbs: [get]
  # The pods create no cluster while a volume of an earlier installation is not mounted.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list]
  # A pod that is asked to stop checks which other pods of the release are stopping too.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # The first pod of a new protocol restarts all pods of the release together.
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ include "foci.podNames" . }}
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}-node
  labels: {app: {{ .Release.Name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-node}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-node, namespace: {{ quote .Release.Namespace }}}
{{- if $v.zones }}
{{- $name := printf "foci:%s:%s" .Release.Namespace .Release.Name }}
---
# A pod reads its zone from the label of its Kubernetes node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $name }}
  labels: {app: {{ .Release.Name }}}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $name }}
  labels: {app: {{ .Release.Name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-node, namespace: {{ quote .Release.Namespace }}}
{{- end }}
