{{- with .Values.recover.node -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "atoll.name" $ }}-recover
  {{- include "atoll.metadata" $ | nindent 2 }}
spec:
  restartPolicy: Never
  # While the node's own pod exists, the volume is attached to its host.
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: {{ . }}}}
  {{- $data := dict "name" "data" "persistentVolumeClaim" (dict "claimName" (print "data-" .)) }}
  {{- include "atoll.pod" (list $ (print "value: " .) (list $data)) | nindent 2 }}
      args: {{ concat (list "cluster" "recover") (compact $.Values.recover.flags) | toJson }}
{{- end }}
