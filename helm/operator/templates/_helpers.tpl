{{/* The release's full name: openlake-operator when the release is called that, else release and chart. */}}
{{- define "operator.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if contains $name .Release.Name -}}
{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else -}}
{{ printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Labels that selectors use; never changed once released. */}}
{{- define "operator.selectorLabels" -}}
app.kubernetes.io/name: openlake-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "operator.labels" -}}
{{ include "operator.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The annotations with which Helm, Argo CD and Flux leave an object in place when it is no longer declared. */}}
{{- define "operator.kept" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
kustomize.toolkit.fluxcd.io/prune: disabled
{{- end -}}

{{/* The labels of an object that deletion-policy.yaml protects. */}}
{{- define "operator.protectedLabels" -}}
{{ include "operator.labels" . }}
{{- if .Values.deletionProtection }}
openlake.dev/protected: "true"
{{- end }}
{{- end -}}

{{- define "operator.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{ default (include "operator.fullname" .) .Values.serviceAccount.name }}
{{- else -}}
{{ default "default" .Values.serviceAccount.name }}
{{- end -}}
{{- end -}}

{{- define "operator.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}
{{- end -}}

{{/* The namespaces whose clusters are managed, as JSON, for fromJsonArray. */}}
{{- define "operator.namespaces" -}}
{{ default (list .Release.Namespace) .Values.watchNamespaces | uniq | toJson }}
{{- end -}}

{{/* The namespaces for buckets and users alone, as JSON. One that is in both lists is watched in full. */}}
{{- define "operator.tenantNamespaces" -}}
{{- $tenants := default (list) .Values.tenantNamespaces -}}
{{- range include "operator.namespaces" . | fromJsonArray }}{{ $tenants = without $tenants . }}{{ end -}}
{{ $tenants | toJson }}
{{- end -}}

{{/* The PriorityClass of storage pods; empty: none. It belongs to no namespace, so its name holds the release's. */}}
{{- define "operator.storagePriorityClass" -}}
{{- if .Values.storagePriorityClass.name -}}
{{ .Values.storagePriorityClass.name }}
{{- else if .Values.storagePriorityClass.create -}}
{{ .Release.Namespace }}-{{ include "operator.fullname" . }}-storage
{{- end -}}
{{- end -}}
