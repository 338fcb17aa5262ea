{{- if .Values.replicas }}
{{- $name := print (include "atoll.name" .) "-tls" }}
{{- $host := include "atoll.hostname" . }}
{{- $service := include "atoll.serviceNames" . | splitList "," }}
{{- $isAddress := regexMatch `^[0-9.]+$` $host }}
{{- $pods := include "atoll.redirectCertificateNames" . | splitList "," | compact }}
{{- if .Values.tls.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  secretName: {{ $name }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  {{- /* Public issuers refuse the Service's names. */}}
  {{- $names := list $host | compact | default $service }}
  {{- if $isAddress }}
  ipAddresses: {{ toJson $names }}
  {{- $names = list }}
  {{- end }}
  {{- with concat $names $pods }}
  dnsNames: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}
