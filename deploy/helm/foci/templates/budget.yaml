# Evict at most one pod at a time, and only while all other pods are ready. A pod that has lost its data is not ready
# until it is refilled.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ .Release.Name }}}
