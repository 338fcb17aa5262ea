{{- $name := include "atoll.name" . }}
{{- /* After 'helm upgrade --reuse-values' from an older chart, there are no values for the guard. */}}
{{- $guard := .Values.guard | default dict }}
{{- $lacksCommand := regexMatch `^v?0\.[0-4]\.[0-9]+$` (.Values.image.tag | default "") }}
{{- if and (dig "enabled" true $guard) (not $lacksCommand) }}
# Stops an upgrade that would drop nodes which the cluster needs. Argo CD runs it as a PreSync hook, also before the first sync.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-guard
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
spec:
  backoffLimit: 0
  # Where nothing deletes hooks, the next "kubectl apply" could not replace the Job.
  ttlSecondsAfterFinished: 900
  # A pod that can't start must not hold up the sync that corrects it.
  activeDeadlineSeconds: 240
  template:
    {{- include "atoll.jobPod" (list . (include "atoll.guard" . | fromYaml)) | nindent 4 }}
      volumes:
        # While the hook runs, this still lists the pods from before the upgrade.
        - name: config
          configMap: {name: {{ $name }}, optional: true}
      containers:
        - name: guard
          {{- include "atoll.jobContainer" . | nindent 10 }}
          args: [upgrade, replicas, {{ quote .Values.replicas }}, /etc/atoll/atoll.yaml]
          volumeMounts:
            - {name: config, mountPath: /etc/atoll, readOnly: true}
{{- end }}
