{{- /* After --reuse-values from the chart of 0.5.0, the value is missing. */}}
{{- if ne (toString .Values.mounter.markUpdated) "false" }}
{{- $name := printf "%s-keep" .Release.Name }}
{{- $mounter := printf "%s-mounter" .Release.Name }}
{{- /* A Job is immutable and runs once, so its name changes with everything that its pod or the mounter depends on. */}}
{{- $inputs := list .Chart.Version .Values (include (print .Template.BasePath "/mounter.yaml") .) }}
# Helm 4 waits until all pods of a DaemonSet count as updated, but replacing a mounter pod would end its mounts.
# This Job changes one label of the running pods instead. It is not a hook, because Helm runs hooks after the wait.
# The Job deletes only the pods of another protocol, whose mounts must end before the Foci cluster is upgraded.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name | trunc 52 | trimSuffix "-" }}-{{ toJson $inputs | sha256sum | trunc 10 }}
  labels: {{ include "foci-csi.labels" (list . "keep") }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 1800
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ include "foci-csi.labels" (list . "keep") }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "foci-csi.placement" (list . .Values.controller) | nindent 6 }}
      securityContext: {runAsNonRoot: true, runAsUser: 1025, runAsGroup: 1025, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: keep
          image: {{ .Values.image | quote }}
          args: [keep-mounters, "--protocol={{ include "foci-csi.protocol" . }}", {{ quote .Release.Namespace }}, {{ quote $mounter }}]
          resources: {{ include "foci-csi.resources" (list .Values.sidecars.resources "10m" "32Mi") }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      # The API server accepts an automatically mounted token for up to a year. Ten minutes is the shortest lifetime.
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
automountServiceAccountToken: false
---
# A Role cannot select pods by label, and the names of a DaemonSet's pods are random.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [{{ quote $mounter }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
