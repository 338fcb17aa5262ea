{{- if .Values.replicas }}
{{- $name := include "atoll.name" . }}
{{- $applied := .Values.apply.configMapName | default (empty .Values.apply.files | ternary "" (print $name "-apply")) }}
{{- $volumes := list }}
{{- if $applied }}
{{- /* Optional, so that a node starts without them. */}}
{{- $volumes = append $volumes (dict "name" "apply" "configMap" (dict "name" $applied "optional" true)) }}
{{- with .Values.apply.secretName }}
{{- $volumes = append $volumes (dict "name" "apply-secrets" "secret" (dict "secretName" . "optional" true)) }}
{{- end }}
{{- end }}
{{- $nodes := dict "matchLabels" (include "atoll.nodes" . | fromYaml) | toJson -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  selector: {{ $nodes }}
  # No pod is ready before most of them run.
  podManagementPolicy: Parallel
  # Without a partition, a pod that is deleted during an upgrade comes back with the old values.
  updateStrategy: {type: {{ .Values.updateStrategy }}{{ if eq .Values.updateStrategy "RollingUpdate" }}, rollingUpdate: {partition: 0}{{ end }}}
  # For so long the cluster's DNS may still answer with a pod's old address. Before 1.34, Kubernetes ignores this for Parallel
  # pods, so safety rests on the preStop hook, which waits until the other nodes reach each other.
  minReadySeconds: 30
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  template:
    metadata:
      labels:
        {{- merge (include "atoll.nodes" . | fromYaml) .Values.podLabels (.Values.commonLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        # Without the list of nodes, so that growing restarts none.
        checksum/config: {{ toJson .Values.config | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: atoll
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.stop.checkSeconds .Values.stop.transferSeconds 15 }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (fromJson $nodes) }}
      {{- if eq .Values.spread.hosts "preferred" }}
      {{- $apart = dict "weight" 100 "podAffinityTerm" $apart }}
      {{- end }}
      {{- $affinity := .Values.affinity | default dict | deepCopy }}
      {{- $rule := print .Values.spread.hosts "DuringSchedulingIgnoredDuringExecution" }}
      {{- $terms := append (dig "podAntiAffinity" $rule list $affinity) $apart }}
      affinity: {{ mergeOverwrite $affinity (dict "podAntiAffinity" (dict $rule $terms)) | toJson }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {{ $nodes }}
      {{- include "atoll.pod" (list . "valueFrom: {fieldRef: {fieldPath: metadata.name}}" $volumes) | nindent 6 }}
          args: [serve]
          ports:
            - name: registry
              containerPort: 5000
              {{- if eq ((.Values.redirects).via | default "") "hostPorts" }}
              hostPort: {{ include "atoll.redirectPort" . }}
              {{- end }}
            - {name: cluster, containerPort: 5100}
            - {name: operations, containerPort: 5200}
          # A node checks all its metadata when it starts.
          startupProbe:
            httpGet: {path: /livez, port: operations}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # Never /readyz: a restart does not bring a quorum back.
          livenessProbe:
            httpGet: {path: /livez, port: operations}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # With ?budget, one pod stays unready until the cluster can do without any one node, so that no other pod is evicted.
          readinessProbe:
            httpGet: {path: "{{ .Values.readinessPath | default "/readyz" }}?budget", port: operations}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                command: [/atoll, upgrade, check, --data, /data, --wait, {{ int .Values.stop.checkSeconds }}s]
        {{- if $applied }}
        # It uses the node's socket, so it needs no login. It outlasts mistakes, which would otherwise make the pod unready.
        - name: apply
          {{- $small := dict "resources" .Values.apply.resources }}
          {{- /* A quota on limits refuses the pod unless each container has them. */}}
          {{- $limited := include "atoll.smallResources" . | fromYaml }}
          {{- if and (.Values.resources).limits (deepEqual .Values.apply.resources (pick $limited "requests")) }}
          {{- $small = dict "resources" $limited }}
          {{- end }}
          {{- include "atoll.container" (dict "Chart" .Chart "Values" (merge $small (pick .Values "image" "securityContext"))) | nindent 10 }}
          args: [cluster, apply, --watch, --file, /apply, --data, /data{{ if .Values.apply.prune }}, --prune{{ end }}]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: apply, mountPath: /apply, readOnly: true}
            {{- if .Values.apply.secretName }}
            - {name: apply-secrets, mountPath: /secrets, readOnly: true}
            {{- end }}
        {{- end }}
{{- end }}
