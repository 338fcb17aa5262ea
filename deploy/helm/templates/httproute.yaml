{{- if and .Values.replicas .Values.httpRoute.enabled -}}
{{- /* GKE's Gateway refuses a route with timeouts, and takes them from a policy of the Service. */}}
{{- $onGKE := .Capabilities.APIVersions.Has "networking.gke.io/v1/GCPBackendPolicy" }}
{{- $hasTimeouts := dig "timeouts" (not $onGKE) .Values.httpRoute -}}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ include "atoll.name" . }}
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations: {{ include "atoll.proxyWarning" . | fromYaml | toJson }}
spec:
  # The API server's defaults are written out, or Argo CD would find a difference for ever.
  parentRefs:
    {{- range .Values.httpRoute.parentRefs }}
    - {{ mergeOverwrite (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") . | toJson }}
    {{- end }}
  hostnames: [{{ include "atoll.hostname" . | quote }}]
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - {group: "", kind: Service, name: {{ include "atoll.name" . }}, port: {{ include "atoll.port" . }}, weight: 1}
      {{- if $hasTimeouts }}
      # No limit: one request carries a whole layer.
      timeouts: {request: 0s}
      {{- end }}
{{- if and $onGKE (not $hasTimeouts) }}
---
apiVersion: networking.gke.io/v1
kind: GCPBackendPolicy
metadata:
  name: {{ include "atoll.name" . }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  default: {timeoutSec: 86400}
  targetRef: {group: "", kind: Service, name: {{ include "atoll.name" . }}}
{{- end }}
{{- end }}
