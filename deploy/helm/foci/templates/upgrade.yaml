{{- $v := include "foci.values" . | fromYaml }}
{{- $name := printf "%s-upgrade" .Release.Name }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
# If the upgrade changes the protocol, this Job refuses it while a writable mount is connected, and suspends healing.
# Helm removes the Job and its rights when the Job has succeeded. After a failure, they can remain until the next upgrade.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "1" "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ merge (dict "app" $name) (default dict $v.podLabels) | toJson }}
      annotations: {{ default dict $v.podAnnotations | toJson }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 1025, runAsGroup: 1025, seccompProfile: {type: RuntimeDefault}}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $v $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      containers:
        - name: prepare
          image: {{ quote $v.image }}
          {{- with $v.imagePullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args: [pod, prepare-upgrade, "--replicas={{ int $v.replicas }}"]
          env:
            - name: FOCI_POD
              value: |
                {{- include "foci.pod" . | nindent 16 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {cpu: "1", memory: 256Mi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # Only the foci command of an old pod can reach the old nodes.
  - apiGroups: [""]
    resources: [pods/exec]
    resourceNames: {{ include "foci.podNames" . }}
    verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  annotations: {{ toJson $hook }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
