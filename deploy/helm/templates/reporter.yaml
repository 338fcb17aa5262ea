{{- /* After 'helm upgrade --reuse-values' from an older chart, there are no values for the reporter. */}}
{{- if (.Values.reporter).name }}
{{- $reporter := .Values.reporter }}
{{- $name := print (include "atoll.name" . | trunc 43 | trimSuffix "-") "-reporter" }}
{{- $host := .Values.host | default (printf "%s.%s.svc:%s" (include "atoll.name" .) .Release.Namespace (include "atoll.port" .) | trimSuffix ":443") }}
{{- if not (or .Values.host .Values.tls.enabled) }}
  {{- fail "the reporter needs an address of the registry with TLS: set host, or tls.enabled" }}
{{- end }}
{{- $ca := $reporter.caConfigMapName }}
{{- if and .Values.replicas .Values.tls.enabled (not (or $ca .Values.tls.secretName .Values.tls.issuerRef .Values.ingress.enabled)) }}
  {{- $ca = print (include "atoll.name" .) "-tls" }}
{{- end }}
{{- $values := merge (dict "resources" $reporter.resources "serviceAccountName" $name) (omit .Values "resources") }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
rules:
  - {apiGroups: [""], resources: [pods, nodes], verbs: [list]}
  - {apiGroups: [apps], resources: [deployments, replicasets, statefulsets, daemonsets], verbs: [list]}
  - {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Namespace }}-{{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  {{- include "atoll.metadata" . | nindent 2 }}
spec:
  schedule: {{ $reporter.schedule | default "*/10 * * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job whose pod never starts must not hold up the next ones.
      activeDeadlineSeconds: 1500
      template:
        metadata:
          labels:
            app.kubernetes.io/name: atoll-reporter
            app.kubernetes.io/instance: {{ .Release.Name | quote }}
            {{- with .Values.commonLabels }}{{ toYaml . | nindent 12 }}{{ end }}
        spec:
          {{- include "atoll.podBasics" (dict "Values" $values) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: reporter
              {{- include "atoll.container" (dict "Chart" .Chart "Values" $values) | nindent 14 }}
              args:
                - running
                - report
                - {{ quote $reporter.name }}
                - --from=kubernetes
                - --server=https://{{ $host }}
                - --password-file=/registry/token
                - --silent-after={{ $reporter.silentAfter | default "1h" }}
                {{- if $ca }}
                - --ca=/registry/ca.crt
                {{- end }}
              volumeMounts:
                - {name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
                - {name: registry, mountPath: /registry, readOnly: true}
          volumes:
            - name: kubernetes
              projected:
                sources:
                  - serviceAccountToken: {path: token}
                  - configMap: {name: kube-root-ca.crt}
            # The registry gets a token of its own, with which it can't ask Kubernetes.
            - name: registry
              projected:
                sources:
                  - serviceAccountToken: {path: token, audience: {{ $reporter.audience | default $host | quote }}}
                  {{- if $ca }}
                  - configMap: {name: {{ quote $ca }}, items: [{key: ca.crt, path: ca.crt}]}
                  {{- end }}
{{- end }}
