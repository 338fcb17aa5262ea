{{- if .Values.replicas }}
{{- $name := print (include "atoll.name" .) "-authority" }}
{{- if .Values.authority.certManager -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  secretName: {{ $name }}
  issuerRef: {name: {{ $name }}}
  isCA: true
  commonName: atoll
  duration: 175200h0m0s
  # Pods from before and after a renewal must trust each other.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
{{- end }}
{{- end }}
