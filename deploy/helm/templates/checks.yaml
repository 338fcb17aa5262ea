{{- /* Refuses values that don't fit together. values.schema.json checks each by itself. */}}
{{- $name := include "atoll.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "%q can't name pods: choose a release name of at most 46 letters, digits and dashes that begins with a letter" $name) }}
{{- end }}
{{- if and (dig "backup" "to" "" .Values.config) (not .Values.extraVolumeMounts) }}
  {{- fail "config.backup.to needs a volume: set extraVolumes and extraVolumeMounts as in examples/production.yaml" }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor (not (contains "atoll" $name)) }}
  {{- fail "the alerts find the nodes by a name with atoll in it: choose such a fullnameOverride" }}
{{- end }}
{{- if not .Values.replicas }}
  {{- if not (and (or (.Values.edges).enabled (.Values.reporter).name) .Values.host) }}
    {{- fail "replicas: 0 is for edges alone, or a reporter: set host, and edges.enabled or reporter.name, as in examples/, or set 3 or more" }}
  {{- end }}
{{- else if lt (int .Values.replicas) 3 }}
  {{- fail "replicas: fewer than 3 nodes can't spare one: set 3 or more, and spread.hosts=preferred to try them on one host" }}
{{- end }}
{{- /* Forgotten values must not drop nodes. An upgrade may drop one, which the cluster survives. */}}
{{- $claim := printf "data-%s-%d" $name (add .Values.replicas (ternary 1 0 .Release.IsUpgrade)) }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
  {{- fail (printf "replicas is %v, but there is a claim %s: set replicas as before, or drain and remove one node at a time and delete its claim" .Values.replicas $claim) }}
{{- end }}
{{- if and .Values.apply.files .Values.apply.configMapName }}
  {{- fail "apply.files and apply.configMapName are both set: choose one" }}
{{- end }}
{{- if and .Values.tls.secretName .Values.tls.issuerRef }}
  {{- fail "tls.secretName and tls.issuerRef are both set: choose one" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.secretName .Values.tls.issuerRef) }}
  {{- fail "tls names a certificate, but tls.enabled is false: an ingress takes its certificate from ingress.secretName" }}
{{- end }}
{{- if and .Values.authority.secretName .Values.authority.certManager }}
  {{- fail "authority.secretName and authority.certManager are both set: choose one" }}
{{- end }}
{{- if or .Values.ingress.enabled .Values.httpRoute.enabled }}
  {{- if not .Values.host }}
    {{- fail "an ingress or a route needs the registry's name: set host" }}
  {{- end }}
  {{- if and .Values.tls.enabled (not (and .Values.ingress.enabled (regexMatch `(?i)"https"|passthrough|server-ssl` (toJson (list .Values.ingress.annotations .Values.service.annotations))))) }}
    {{- fail "the proxy would send plain HTTP to nodes that expect TLS: set tls.enabled=false, or tell an ingress by ingress.annotations to use TLS" }}
  {{- end }}
{{- end }}
{{- if and .Values.httpRoute.enabled (not .Values.httpRoute.parentRefs) }}
  {{- fail "a route needs a gateway: set httpRoute.parentRefs" }}
{{- end }}
{{- if and (eq .Values.service.type "ClusterIP") (or .Values.service.nodePort .Values.service.externalTrafficPolicy) }}
  {{- fail "service.nodePort and service.externalTrafficPolicy need service.type NodePort or LoadBalancer" }}
{{- end }}
{{- if and (or .Values.service.loadBalancerClass .Values.service.loadBalancerSourceRanges) (ne .Values.service.type "LoadBalancer") }}
  {{- fail "service.loadBalancerClass and service.loadBalancerSourceRanges need service.type LoadBalancer" }}
{{- end }}
{{- if kindIs "bool" ((.Values.config).registry).redirect }}
  {{- fail "config.registry.redirect: write \"off\" in quotes, since Helm reads it as false" }}
{{- end }}
{{- range $label, $_ := .Values.commonLabels }}
  {{- if regexMatch `^app\.kubernetes\.io/(name|instance|component|managed-by)$` $label }}
    {{- fail (printf "the label %s is decided by the chart: remove it from commonLabels" $label) }}
  {{- end }}
{{- end }}

{{- /* Takes a section of the settings and its prefix. */}}
{{- define "atoll.checkSettings" }}
  {{- range $key, $value := first . }}
    {{- $key = print (last $) $key }}
    {{- if kindIs "map" $value }}
      {{- include "atoll.checkSettings" (list $value (print $key ".")) }}
    {{- else if eq $key "witness" }}
      {{- fail "config.witness would make all pods witnesses: remove it, and spread the pods over three zones" }}
    {{- else if regexMatch `^(name|data|join|bootstrap|token.*|shutdown-timeout|cluster\.(address|ca|cert|key)|.*\.listen|registry\.(url|redirect-across-zones|plain-http|tls\.(cert|key|acme.*)))$` $key }}
      {{- fail (printf "config.%s is decided by the chart: remove it, and see host, tls, service, redirects and stop in values.yaml" $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- include "atoll.checkSettings" (list .Values.config "") }}
