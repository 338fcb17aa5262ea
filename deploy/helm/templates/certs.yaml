{{- /*
The chart's own certificates. A rendering can't tell a first installation from a cluster that it does not see, so it generates nothing.
A Job creates the Secrets that are missing, and leaves the others as they are.

Charts up to 0.7.0 had the Secrets in the release. Helm keeps rendering those as it finds them, so that it can roll back to such a chart,
and can install images whose program lacks the Job's command.
*/}}
{{- if .Values.replicas }}
{{- $name := include "atoll.name" . }}
{{- $tls := print $name "-tls" }}
{{- /* The Secrets that the chart has to provide, by the flag that names them to the Job. */}}
{{- $secrets := dict }}
{{- if not (or .Values.authority.secretName .Values.authority.certManager) }}
  {{- $_ := set $secrets "authority" (print $name "-authority") }}
{{- end }}
{{- if and .Values.tls.enabled (not (or .Values.tls.secretName .Values.tls.issuerRef)) }}
  {{- $_ := set $secrets "registry" $tls }}
{{- end }}
{{- $hosts := include "atoll.serviceNames" . | splitList "," }}
{{- $hosts = concat $hosts (list "localhost" "127.0.0.1" .Values.service.clusterIP (include "atoll.hostname" .)) }}
{{- $hosts = concat $hosts (include "atoll.redirectCertificateNames" . | splitList ",") | compact | uniq }}

{{- $forJob := dict }}
{{- range $flag, $secret := $secrets }}
{{- $found := lookup "v1" "Secret" $.Release.Namespace $secret }}
{{- $annotations := dig "metadata" "annotations" dict $found }}
{{- if and $found (eq $flag "registry") }}
  {{- range $hosts }}
    {{- if not (has . (get $annotations "atoll/hosts" | splitList ",")) }}
      {{- $remedy := "delete it and give all clients the new ca.crt, or name a certificate in tls.secretName" }}
      {{- fail (printf "Secret %s was not made for %s: %s" $tls . $remedy) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if not (hasKey $annotations "meta.helm.sh/release-name") }}
  {{- $_ := set $forJob $flag $secret }}
{{- if eq $flag "registry" }}
---
# The Job adds ca.crt, for which the pods of the edges and the reporter wait.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $tls }}
  {{- include "atoll.metadata" $ | nindent 2 }}
{{- end }}
{{- else }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  {{- include "atoll.metadata" $ | nindent 2 }}
  annotations: {{ set (pick $annotations "atoll/hosts") "helm.sh/resource-policy" "keep" | toJson }}
type: kubernetes.io/tls
{{- if eq $flag "authority" }}
immutable: true
{{- end }}
data:
  {{- toYaml $found.data | nindent 2 }}
{{- if and (eq $flag "registry") (or ($.Values.edges).enabled ($.Values.reporter).name) }}
---
# For the edges and the reporter. If their pods named the Secret, every host could read the registry's key.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $tls }}
  {{- include "atoll.metadata" $ | nindent 2 }}
data:
  ca.crt: {{ get $found.data "ca.crt" | b64dec | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- if $forJob }}
{{- $account := print $name "-certs" }}
{{- $args := list "upgrade" "certs" .Release.Namespace }}
{{- range $flag, $secret := $forJob }}
  {{- $args = append $args (printf "--%s=%s" $flag $secret) }}
{{- end }}
{{- if $forJob.registry }}
  {{- $args = append $args (print "--host=" (join "," $hosts)) }}
{{- end }}
{{- range $label, $value := merge (include "atoll.release" . | fromYaml) (.Values.commonLabels | default dict) }}
  {{- $args = append $args (printf "--label=%s=%s" $label $value) }}
{{- end }}
{{- /* Argo CD runs the Job before it changes or prunes anything. For Helm it is no hook, so that it also runs with --no-hooks. */}}
{{- $beforeSync := dict "argocd.argoproj.io/hook" "PreSync" "argocd.argoproj.io/hook-delete-policy" "BeforeHookCreation" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations: {{ toJson $beforeSync }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations: {{ toJson $beforeSync }}
rules:
  # Kubernetes can't restrict a creation to names.
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [patch], resourceNames: {{ values $forJob | sortAlpha | toJson }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations: {{ toJson $beforeSync }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }}}
---
{{- $template := include "atoll.certsPod" (list . $account $args) }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't be changed, and runs only once. So each revision, and each change of its pod, gets another name.
  name: {{ $name | trunc 48 | trimSuffix "-" }}-certs-{{ print $name .Release.Revision $template | sha256sum | trunc 8 }}
  {{- include "atoll.metadata" . | nindent 2 }}
  annotations: {{ toJson $beforeSync }}
spec:
  backoffLimit: 3
  # The next "kubectl apply" then runs it again.
  ttlSecondsAfterFinished: 900
  # A pod that can't start must not hold up the sync that corrects it. A first installation may have to wait for hosts.
  activeDeadlineSeconds: 1800
  template:
    {{- $template | nindent 4 }}
{{- end }}
{{- end }}

{{- /* Takes the context, the service account and the arguments. */}}
{{- define "atoll.certsPod" -}}
{{- $account := index . 1 }}
{{- $args := index . 2 }}
{{- with first . }}
{{- $labels := dict "app.kubernetes.io/name" "atoll-certs" "app.kubernetes.io/instance" .Release.Name }}
{{- $values := set (omit .Values "serviceAccountName") "serviceAccountName" $account -}}
{{ include "atoll.jobPod" (list (dict "Values" $values) $labels) }}
  volumes:
    - name: kubernetes
      projected:
        sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
  containers:
    - name: certs
      {{- include "atoll.jobContainer" . | nindent 6 }}
      args: {{ toJson $args }}
      volumeMounts:
        - {name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}
{{- end }}
