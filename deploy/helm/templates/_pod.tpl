{{- define "atoll.container" -}}
{{- with .Values.image -}}
image: "{{ .repository }}:{{ .tag | default $.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ toJson .Values.securityContext }}
resources: {{ toJson .Values.resources }}
{{- end }}

{{/* As whom and where all pods but the edges run. */}}
{{- define "atoll.podBasics" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ eq (toString .Values.openShift) "true" | ternary (omit .Values.podSecurityContext "runAsUser" "runAsGroup" "fsGroup") .Values.podSecurityContext | toJson }}
{{- range $key, $value := pick .Values "priorityClassName" "serviceAccountName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The resources of a container that only sends a few requests. */}}
{{- define "atoll.smallResources" -}}
requests: {cpu: 10m, memory: 64Mi}
limits: {cpu: 500m, memory: 256Mi}
{{- end }}

{{/*
What the pods of the guard and of the certificates' Job share. Takes the context and the pod's labels, and ends inside its spec.
After 'helm upgrade --reuse-values' from an older chart, there are no values for the guard.
*/}}
{{- define "atoll.jobPod" -}}
{{- /* A mesh's sidecar would keep the Job from ending. */}}
{{- $labels := set (last .) "sidecar.istio.io/inject" "false" }}
{{- with first . -}}
metadata:
  labels: {{ merge $labels .Values.podLabels (.Values.commonLabels | default dict) | toJson }}
  annotations: {{ merge (dict) ((.Values.guard).podAnnotations | default dict) (dict "linkerd.io/inject" "disabled") | toJson }}
spec:
  restartPolicy: Never
  {{- include "atoll.podBasics" . | nindent 2 }}
  {{- with (.Values.affinity).nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
{{- end }}
{{- end }}

{{- define "atoll.jobContainer" -}}
{{- $resources := (.Values.guard).resources | default (include "atoll.smallResources" . | fromYaml) -}}
{{ include "atoll.container" (dict "Chart" .Chart "Values" (set (pick .Values "image" "securityContext") "resources" $resources)) }}
{{- end }}

{{/*
What the nodes and the pod of a recovery share. Takes the context, the source of the node's name, and more volumes.
It ends inside the main container.
*/}}
{{- define "atoll.pod" -}}
{{- $node := index . 1 }}
{{- $volumes := index . 2 }}
{{- with first . }}
{{- $name := include "atoll.name" . -}}
{{ include "atoll.podBasics" . }}
volumes:
  - name: config
    configMap: {name: {{ $name }}}
  - name: authority
    secret: {secretName: {{ .Values.authority.secretName | default (print $name "-authority") | quote }}}
  - name: certs
    emptyDir: {medium: Memory}
  - name: tmp
    emptyDir: {}
  {{- if .Values.tls.enabled }}
  - name: tls
    secret: {secretName: {{ .Values.tls.secretName | default (print $name "-tls") | quote }}}
  {{- end }}
  {{- if (.Values.seal).secretName }}
  - name: seal-key
    secret: {secretName: {{ quote .Values.seal.secretName }}{{ if (.Values.podSecurityContext).fsGroup }}, defaultMode: 0440{{ end }}}
  {{- end }}
  {{- range concat $volumes .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
initContainers:
  # Signs this pod's certificate for the cluster port. The node never sees the authority's key.
  - name: certificate
    {{- include "atoll.container" . | nindent 4 }}
    args: [cluster, certs, --dir, /certs, $(ATOLL_NAME)]
    env:
      - {name: ATOLL_NAME, {{ $node }}}
    volumeMounts:
      - {name: certs, mountPath: /certs}
      - {name: authority, mountPath: /certs/ca.crt, subPath: tls.crt, readOnly: true}
      - {name: authority, mountPath: /certs/ca.key, subPath: tls.key, readOnly: true}
containers:
  - name: atoll
    {{- include "atoll.container" . | nindent 4 }}
    env:
      - {name: ATOLL_NAME, {{ $node }}}
      - {name: ATOLL_CONFIG, value: /etc/atoll/atoll.yaml}
      - {name: ATOLL_DATA, value: /data}
      - {name: ATOLL_CLUSTER_ADDRESS, value: "$(ATOLL_NAME){{ include "atoll.addressSuffix" . }}"}
      - {name: ATOLL_CLUSTER_CA, value: /certs/$(ATOLL_NAME)/ca.crt}
      - {name: ATOLL_CLUSTER_CERT, value: /certs/$(ATOLL_NAME)/node.crt}
      - {name: ATOLL_CLUSTER_KEY, value: /certs/$(ATOLL_NAME)/node.key}
      - {name: ATOLL_OPERATIONS_LISTEN, value: ":5200"}
      - {name: ATOLL_SHUTDOWN_TIMEOUT, value: {{ int .Values.stop.transferSeconds }}s}
      {{- with .Values.host }}
      - {name: ATOLL_REGISTRY_PUBLIC_URL, value: "https://{{ . }}"}
      {{- end }}
      {{- if (.Values.redirects).via }}
      {{- $own := include "atoll.redirectName" . | replace "{pod}" "$(ATOLL_NAME)" | replace "{host}" "$(HOST_NAME)" }}
      - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      - {name: ATOLL_REGISTRY_URL, value: {{ printf "https://%s:%s" $own (include "atoll.redirectPort" .) | trimSuffix ":443" | quote }}}
      {{- if dig "acrossZones" true .Values.redirects }}
      - {name: ATOLL_REGISTRY_REDIRECT_ACROSS_ZONES, value: "true"}
      {{- end }}
      {{- end }}
      {{- if .Values.tls.enabled }}
      - {name: ATOLL_REGISTRY_TLS_CERT, value: /tls/tls.crt}
      - {name: ATOLL_REGISTRY_TLS_KEY, value: /tls/tls.key}
      {{- else }}
      - {name: ATOLL_REGISTRY_PLAIN_HTTP, value: "true"}
      {{- end }}
      {{- if (.Values.seal).secretName }}
      - {name: ATOLL_SEAL_KEY_FILE, value: /seal/seal.key}
      {{- end }}
      {{- $extra := list }}
      {{- range .Values.extraEnv }}
      {{- $extra = append $extra .name }}
      - {{ toJson . }}
      {{- end }}
      {{- if not (has "ATOLL_ZONE" $extra) }}
      - {name: ATOLL_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
      {{- end }}
    volumeMounts:
      - {name: data, mountPath: /data}
      - {name: tmp, mountPath: /tmp}
      - {name: config, mountPath: /etc/atoll, readOnly: true}
      - {name: certs, mountPath: /certs, readOnly: true}
      {{- if .Values.tls.enabled }}
      - {name: tls, mountPath: /tls, readOnly: true}
      {{- end }}
      {{- if (.Values.seal).secretName }}
      - {name: seal-key, mountPath: /seal, readOnly: true}
      {{- end }}
      {{- range .Values.extraVolumeMounts }}
      - {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
