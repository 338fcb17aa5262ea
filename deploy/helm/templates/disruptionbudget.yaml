{{- if .Values.replicas }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "atoll.name" . }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ .Values.maxUnavailable }}
  # An unready pod may have the last copy of a shard. It can be evicted only while all others are ready, which says that it has none.
  unhealthyPodEvictionPolicy: {{ .Values.unhealthyPodEvictionPolicy | default "IfHealthyBudget" }}
  selector:
    matchLabels:
      {{- include "atoll.nodes" . | nindent 6 }}
{{- end }}
