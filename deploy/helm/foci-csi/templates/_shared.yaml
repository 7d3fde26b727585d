{{- /* The flags that name the driver and the Foci cluster. */ -}}
{{- define "foci-csi.connection" -}}
{{- $service := printf "srv:_foci._tcp.%s.%s.svc.%s" .Values.foci.release .Release.Namespace .Values.foci.domain -}}
- {{ printf "--driver-name=%s" .Values.driverName | quote }}
{{- range .Values.foci.remotes | default (list $service) }}
- {{ printf "--remote=%s" . | quote }}
{{- end }}
{{- with .Values.foci.cluster }}
- {{ printf "--cluster=%s" . | quote }}
{{- end }}
{{- end }}

{{- /* The labels of one component. The argument is a list of the root context and the component's name. */ -}}
{{- define "foci-csi.labels" -}}
{app.kubernetes.io/name: foci-csi, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}, app.kubernetes.io/component: {{ last . }}}
{{- end }}

{{- /* The placement of a pod. The argument is a list of the root context and the component's values. */ -}}
{{- define "foci-csi.placement" -}}
nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") (last .).nodeSelector | toJson }}
tolerations: {{ (last .).tolerations | toJson }}
priorityClassName: {{ (last .).priorityClassName | quote }}
imagePullSecrets: {{ (first .).Values.imagePullSecrets | toJson }}
{{- end }}

{{- /* The directory with the node's key, the mounts' credentials and the mount service's socket. */ -}}
{{- define "foci-csi.stateDir" -}}
/var/lib/foci-csi/{{ .Values.driverName }}
{{- end }}

{{- /*
The resources of a container. The argument is a list of the configured resources, and the default requests for CPU and
memory. The defaults are not in values.yaml, where --reuse-values would skip them, and where they could exceed a limit.
*/ -}}
{{- define "foci-csi.resources" -}}
{{ first . | default (dict "requests" (dict "cpu" (index . 1) "memory" (index . 2))) | toJson }}
{{- end }}

{{- /* The protocol of this release. The Job in keep.yaml fails if the image speaks another protocol. */ -}}
{{- define "foci-csi.protocol" }}12{{ end }}
