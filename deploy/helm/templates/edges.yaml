{{- /* Another name than the nodes', so that nothing which admits the release's pods admits an edge. */}}
{{- define "atoll.edges" -}}
app.kubernetes.io/name: atoll-edge
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* After 'helm upgrade --reuse-values' from an older chart, there are no values for edges. */}}
{{- if (.Values.edges).enabled }}
{{- $edges := .Values.edges }}
{{- $name := include "atoll.name" . }}
{{- $container := include "atoll.container" (dict "Chart" .Chart "Values" (set (pick .Values "image" "securityContext") "resources" $edges.resources)) }}

{{- /* Edges reach the registry as containerd does, since they send it there for its tokens. */}}
{{- $host := .Values.host }}
{{- $url := print "https://" $host }}
{{- if not $host }}
  {{- if not (and .Values.service.clusterIP .Values.tls.enabled) }}
    {{- fail "edges need an address of the registry that hosts reach by TLS: set host, or service.clusterIP as in examples/edges.yaml" }}
  {{- end }}
  {{- $port := print ":" (include "atoll.port" .) | trimSuffix ":443" }}
  {{- $host = printf "%s.%s.svc%s" $name .Release.Namespace $port }}
  {{- $url = printf (contains ":" .Values.service.clusterIP | ternary "https://[%s]%s" "https://%s%s") .Values.service.clusterIP $port }}
{{- end }}
{{- $url = $edges.registryURL | default $url }}
{{- $ca := $edges.caConfigMapName }}
{{- if and .Values.replicas .Values.tls.enabled (not (or $ca .Values.tls.secretName .Values.tls.issuerRef .Values.ingress.enabled)) }}
  {{- $ca = print $name "-tls" }}
{{- end }}
{{- if ne 3 (values $edges.ports | toStrings | uniq | len) }}
  {{- fail "edges.ports has one port twice: give each its own" }}
{{- end }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}-edges
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "atoll.edges" . | nindent 6 }}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 10%}
  template:
    metadata:
      labels:
        {{- include "atoll.edges" . | nindent 8 }}
        {{- with .Values.commonLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      # containerd finds its edge on the host's loopback, which other hosts and ordinary pods don't reach.
      hostNetwork: true
      dnsPolicy: Default
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Running pulls get 30 s of this.
      terminationGracePeriodSeconds: 45
      # The host's folders belong to root.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      {{- range $key, $value := pick $edges "priorityClassName" "serviceAccountName" "nodeSelector" "affinity" "tolerations" }}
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
      volumes:
        - name: cache
          hostPath: {path: {{ $edges.hostPath | default (printf "/var/cache/atoll-edges/%s/%s" .Release.Namespace $name) | quote }}, type: DirectoryOrCreate}
        - name: token
          secret: {secretName: {{ $edges.tokenSecretName | default (print $name "-edge-token") | quote }}}
        {{- with $ca }}
        - name: trust
          configMap: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- if $edges.containerd.enabled }}
        - name: certs
          emptyDir: {medium: Memory}
        - name: containerd
          hostPath: {path: {{ quote $edges.containerd.configPath }}, type: DirectoryOrCreate}
        {{- with $edges.containerd.configFile }}
        - name: containerd-config
          hostPath: {path: {{ quote . }}, type: File}
        {{- end }}
      initContainers:
        # With TLS, containerd gives up on a frozen edge, and trusts no other program that takes the port.
        - name: certificate
          {{- $container | nindent 10 }}
          args: [cluster, certs, --registry, --dir, /certs, 127.0.0.1]
          volumeMounts:
            - {name: certs, mountPath: /certs}
        # Only this container sees containerd's settings.
        - name: containerd
          {{- $container | nindent 10 }}
          args:
            - edge
            - containerd
            - {{ quote $host }}
            - --dir=/containerd
            - --registry={{ $url }}
            - --edge=https://127.0.0.1:{{ $edges.ports.pull }}
            - --edge-ca-file=/certs/ca.crt
            - --replace={{ $edges.containerd.replace }}
            {{- if $ca }}
            - --ca-file=/trust/ca.crt
            {{- end }}
          volumeMounts:
            - {name: containerd, mountPath: /containerd}
            {{- if $edges.containerd.configFile }}
            - {name: containerd-config, mountPath: /config.toml, readOnly: true}
            {{- end }}
            - {name: certs, mountPath: /certs, readOnly: true}
            {{- if $ca }}
            - {name: trust, mountPath: /trust, readOnly: true}
            {{- end }}
        {{- end }}
      containers:
        - name: edge
          {{- $container | nindent 10 }}
          env:
            - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: HOST_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            {{- range $edges.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          args:
            - edge
            - serve
            - --join={{ $url }}
            - --token-file=/token/token
            - --data=/data
            - --max-size={{ $edges.maxSize }}
            - --name=$(HOST_NAME)
            - {{ print "--zone=" $edges.zone | quote }}
            - --listen=127.0.0.1:{{ $edges.ports.pull }}
            - --peer-listen=[$(HOST_IP)]:{{ $edges.ports.peers }}
            - --metrics-listen=[$(HOST_IP)]:{{ $edges.ports.metrics }}
            {{- if $ca }}
            - --ca-file=/trust/ca.crt
            {{- end }}
            {{- if $edges.containerd.enabled }}
            - --tls-cert=/certs/registry.crt
            - --tls-key=/certs/registry.key
            {{- end }}
          ports:
            - {name: peers, containerPort: {{ $edges.ports.peers }}}
            - {name: metrics, containerPort: {{ $edges.ports.metrics }}}
          # Quick: clients wait for a frozen edge, but go past a dead one, and killing it loses nothing.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 4
            failureThreshold: 4
            terminationGracePeriodSeconds: 1
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            timeoutSeconds: 4
          volumeMounts:
            - {name: cache, mountPath: /data}
            - {name: token, mountPath: /token, readOnly: true}
            {{- if $ca }}
            - {name: trust, mountPath: /trust, readOnly: true}
            {{- end }}
            {{- if $edges.containerd.enabled }}
            - {name: certs, mountPath: /certs, readOnly: true}
            {{- end }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-edges
  {{- include "atoll.monitoringMetadata" . | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "atoll.edges" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.monitoring.interval }}
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: instance}
{{- end }}
{{- end }}
