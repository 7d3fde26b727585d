{{/*
foci.values returns the values as YAML, with defaults. "helm upgrade --reuse-values" replaces values.yaml with
the values of the installed chart, which may lack the values below. Keep them equal to values.yaml.
*/}}
{{- define "foci.values" -}}
{{- $endpoint := dict "enabled" "auto" "service" (dict "type" "ClusterIP") "ingress" (dict "enabled" false) -}}
{{- $defaults := dict
  "groups" 0 "disks" 1 "zoneLabel" "topology.kubernetes.io/zone" "antiAffinity" "soft" "drainSeconds" 86400 "holdSeconds" 600
  "s3" (merge (dict "port" 9000 "plainHTTP" "auto") (deepCopy $endpoint))
  "console" (set (deepCopy $endpoint) "port" 9001)
  "index" (dict "storage" "")
  "rootUser" (dict "accessKeyKey" "accessKey" "secretKeyKey" "secretKey")
  "serviceMonitor" (dict "enabled" false "interval" "30s")
-}}
{{- $v := mergeOverwrite $defaults (deepCopy .Values) -}}
{{- /* Each endpoint gets a mode: "on", "off", or "auto", which the pods resolve when they start. */ -}}
{{- $taken := list (int $v.port) (int $v.metricsPort) -}}
{{- range $name := list "s3" "console" -}}
  {{- $e := get $v $name -}}
  {{- $enabled := toString $e.enabled -}}
  {{- $exposed := or $e.ingress.enabled $e.tlsSecret (ne $e.service.type "ClusterIP") -}}
  {{- $mode := "auto" -}}
  {{- if eq $enabled "false" -}}
    {{- if $e.ingress.enabled }}{{ fail (printf "%s.ingress.enabled is true, but %s.enabled is false: change one of them" $name $name) }}{{ end -}}
    {{- $mode = "off" -}}
  {{- else if or (eq $enabled "true") $exposed -}}
    {{- if has (int $e.port) $taken }}{{ fail (printf "%s.port %d is also the value of another port: choose a free port" $name (int $e.port)) }}{{ end -}}
    {{- $mode = "on" -}}
  {{- else if has (int $e.port) $taken -}}
    {{- $mode = "off" -}}
  {{- end -}}
  {{- if and $e.ingress.enabled (not $e.ingress.host) }}{{ fail (printf "%s.ingress.host is missing: give the host name of the Ingress" $name) }}{{ end -}}
  {{- if ne $mode "off" }}{{ $taken = append $taken (int $e.port) }}{{ end -}}
  {{- $_ := set $e "mode" $mode -}}
{{- end -}}
{{- /* S3 gets a scheme, which is empty if the pods serve HTTPS unless they have kept plain HTTP from an earlier release. */ -}}
{{- $plain := toString $v.s3.plainHTTP }}{{ $scheme := "" -}}
{{- if and $v.s3.tlsSecret (eq $plain "true") }}{{ fail "s3.plainHTTP is true, but s3.tlsSecret is set: remove one of them" }}{{ end -}}
{{- if or $v.s3.tlsSecret (eq $plain "false") -}}
  {{- $scheme = "https" -}}
{{- else if or (eq $plain "true") (eq $v.s3.service.type "ClusterIP") -}}
  {{- $scheme = "http" -}}
{{- else if $v.s3.ingress.enabled -}}
  {{- fail (printf "the Ingress of S3 expects plain HTTP, but a %s Service can carry it out of Kubernetes: set s3.service.type to ClusterIP, or set s3.plainHTTP to true or false" $v.s3.service.type) -}}
{{- end -}}
{{- $_ := set $v.s3 "scheme" $scheme -}}
{{- $_ := set $v.console "scheme" (ternary "https" "http" (not (empty $v.console.tlsSecret))) -}}
{{- if ne $scheme "http" -}}
  {{- $service := printf "%s-s3.%s.svc" .Release.Name .Release.Namespace -}}
  {{- $own := list (printf "%s-s3" .Release.Name) $service (printf "%s.%s" $service $v.domain) -}}
  {{- $_ := set $v.s3 "names" (concat $own (default list $v.s3.names)) -}}
{{- end -}}
{{- if and (or $v.console.ingress.enabled $v.console.publicURL) (not $v.console.trustedProxies) (not $v.console.tlsSecret) -}}
  {{- fail "the console accepts logins at a public address only over HTTPS: set console.trustedProxies to the network of the proxy that ends TLS, or set console.tlsSecret" -}}
{{- end -}}
{{- /* keysSecret names the Secret that the pods write, which must not be one of the user's Secrets. */ -}}
{{- $keys := printf "%s-keys" .Release.Name -}}
{{- if has $keys (list $v.secret $v.masterKeySecret) }}{{ $keys = printf "%s-pod-keys" .Release.Name }}{{ end -}}
{{- $_ := set $v "keysSecret" $keys -}}
{{- toYaml $v -}}
{{- end -}}

{{/* foci.endpoint returns the table [s3] or [console] of foci.toml as JSON. Its argument is a list of the name and the endpoint's values. */}}
{{- define "foci.endpoint" -}}
{{- $name := first . }}{{ $e := last . -}}
{{- $table := dict "listen" (printf ":%d" (int $e.port)) -}}
{{- if $e.tlsSecret -}}
  {{- $_ := set $table "cert" (printf "/etc/foci/%s-tls/tls.crt" $name) -}}
  {{- $_ := set $table "key" (printf "/etc/foci/%s-tls/tls.key" $name) -}}
{{- else if and (eq $name "console") (ne $e.service.type "ClusterIP") -}}
  {{- $_ := set $table "self_signed" true -}}
{{- else if and (eq $name "s3") $e.scheme -}}
  {{- $_ := set $table "plain_http" (eq $e.scheme "http") -}}
{{- end -}}
{{- with $e.names }}{{ $_ := set $table "names" . }}{{ end -}}
{{- if $e.publicURL -}}
  {{- $_ := set $table "public_url" $e.publicURL -}}
{{- else if $e.ingress.enabled -}}
  {{- $scheme := ternary "https" "http" (or (eq $name "console") (not (empty $e.ingress.tlsSecret))) -}}
  {{- $_ := set $table "public_url" (printf "%s://%s" $scheme $e.ingress.host) -}}
{{- end -}}
{{- with $e.domain }}{{ $_ := set $table "domain" . }}{{ end -}}
{{- with $e.websiteDomain }}{{ $_ := set $table "website_domain" . }}{{ end -}}
{{- with $e.websiteHosts }}{{ $_ := set $table "website_hosts" . }}{{ end -}}
{{- with $e.trustedProxies }}{{ $_ := set $table "trusted_proxies" . }}{{ end -}}
{{- toJson $table -}}
{{- end -}}

{{/* foci.pod describes the release to "foci pod", as the JSON of the type podSpec in internal/server/container. */}}
{{- define "foci.pod" -}}
{{- $v := include "foci.values" . | fromYaml -}}
{{- $pod := dict
  "release" .Release.Name "protocol" (include "foci.protocol" . | int) "secret" $v.keysSecret
  "config" "/etc/foci/config/foci.toml" "serviceAccount" "/var/run/secrets/kubernetes.io/serviceaccount"
  "disks" (int $v.disks) "groups" (int $v.groups) "holdSeconds" (int $v.holdSeconds) "settings" dict "autoSettings" dict
-}}
{{- with $v.secret }}{{ $_ := set $pod "given" (dict "name" . "dir" "/etc/foci/given" "required" (ne . "foci")) }}{{ end -}}
{{- with $v.placement }}{{ $_ := set $pod "placement" . }}{{ end -}}
{{- with $v.diskLimit -}}
  {{- if and (or $v.placement $v.groups) (ne (toString $v.placement) "automatic") -}}
    {{- fail "diskLimit needs automatic placement, but placement is manual or groups is set: remove diskLimit, or set placement to automatic" -}}
  {{- end -}}
  {{- $_ := set $pod "diskLimit" . -}}
{{- end -}}
{{- with $v.zones }}{{ $_ := set $pod "zones" . }}{{ $_ := set $pod "zoneLabel" $v.zoneLabel }}{{ end -}}
{{- range $name := list "s3" "console" -}}
  {{- $e := get $v $name -}}
  {{- if ne $e.mode "off" -}}
    {{- $_ := set (ternary $pod.settings $pod.autoSettings (eq $e.mode "on")) $name (include "foci.endpoint" (list $name $e) | fromJson) -}}
  {{- end -}}
{{- end -}}
{{- if and $v.index.storageClass (not $v.index.storage) }}{{ fail "index.storageClass is set, but index.storage is empty: give the volume a size, or remove both values" }}{{ end -}}
{{- if and $v.index.storage (not $v.index.drain) }}{{ $_ := set $pod.settings "disk" (dict "index_dir" "/var/lib/foci-index") }}{{ end -}}
{{- if $v.rootUser.secret }}{{ $_ := set $pod "root" "/etc/foci/users/root" }}{{ end -}}
{{- $users := list }}{{ $seen := dict -}}
{{- range $i, $user := $v.users -}}
  {{- if hasKey $seen $user.name }}{{ fail (printf "users lists %s twice" $user.name) }}{{ end -}}
  {{- $_ := set $seen $user.name true -}}
  {{- $users = append $users (dict "name" $user.name "rights" $user.rights "secret" (printf "/etc/foci/users/%d" $i)) -}}
{{- end -}}
{{- with $users }}{{ $_ := set $pod "users" . }}{{ end -}}
{{- $seen = dict -}}
{{- range $v.buckets -}}
  {{- if hasKey $seen .name }}{{ fail (printf "buckets lists %s twice" .name) }}{{ end -}}
  {{- $_ := set $seen .name true -}}
  {{- if hasKey . "compress" }}{{ $_ := set . "compress" (include "foci.compress" .compress) }}{{ end -}}
{{- end -}}
{{- with include "foci.compress" $v.compress }}{{ $_ := set $pod "compress" . }}{{ end -}}
{{- with $v.buckets }}{{ $_ := set $pod "buckets" . }}{{ end -}}
{{- toPrettyJson $pod -}}
{{- end -}}

{{/* foci.compress returns a compression setting as text, because Helm reads an unquoted on or off as a boolean. */}}
{{- define "foci.compress" -}}
{{- if kindIs "bool" . }}{{ ternary "on" "off" . }}{{ else }}{{ default "" . }}{{ end -}}
{{- end -}}

{{/* foci.protocol returns the protocol of this release. If an upgrade changes it, all pods restart together. */}}
{{- define "foci.protocol" }}12{{ end -}}

{{/* foci.podNames returns the names of the pods as JSON. The list is never empty, because a Role would then cover all pods. */}}
{{- define "foci.podNames" -}}
{{- $names := list -}}
{{- range until (int (max 1 .Values.replicas)) }}{{ $names = append $names (printf "%s-%d" $.Release.Name .) }}{{ end -}}
{{- toJson $names -}}
{{- end -}}
