{{- if and .Values.replicas .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "atoll.name" . }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "atoll.nodes" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5000}]
      from: {{ toJson .Values.networkPolicy.clients }}
    # Nodes try each other as clients do.
    - ports: [{port: 5000}]
      from:
        - podSelector:
            matchLabels:
              {{- include "atoll.nodes" . | nindent 14 }}
        {{- if (.Values.reporter).name }}
        - podSelector:
            matchLabels: {app.kubernetes.io/name: atoll-reporter, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
        {{- end }}
    - ports: [{port: 5100}]
      from:
        - podSelector:
            matchLabels:
              {{- include "atoll.release" . | nindent 14 }}
    - ports: [{port: 5200}]
      from: {{ toJson .Values.networkPolicy.scrapers }}
    - ports: [{port: 5200}]
      from:
        - podSelector:
            matchLabels:
              {{- include "atoll.guard" . | nindent 14 }}
{{- end }}
