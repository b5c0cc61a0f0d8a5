{{- /* files/permissions.yaml equals operator/kube/permissions.ts (a test compares), under which all tests run. */ -}}
{{- if .Values.rbac.create }}
{{- $permissions := .Files.Get "files/permissions.yaml" | fromYaml }}
{{- $name := include "operator.fullname" . }}
{{- $labels := include "operator.labels" . }}
{{- $subject := dict "kind" "ServiceAccount" "name" (include "operator.serviceAccount" .) "namespace" .Release.Namespace }}
{{- $tenants := include "operator.tenantNamespaces" . | fromJsonArray }}
{{- range $namespace := concat (include "operator.namespaces" . | fromJsonArray) $tenants }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  {{- toYaml (ternary $permissions.tenant $permissions.watched (has $namespace $tenants)) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  {{- toYaml (list $subject) | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  {{- toYaml $permissions.own | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-leader
subjects:
  {{- toYaml (list $subject) | nindent 2 }}
---
# Bound nowhere by the chart. A RoleBinding to it lets the operator write the Secrets of a team's users.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-tenant
  labels:
    {{- $labels | nindent 4 }}
rules:
  {{- toYaml $permissions.tenant | nindent 2 }}
---
# Cluster-wide permissions: read-only, except for buckets, users and Events. None for Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  {{- toYaml $permissions.cluster | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .Release.Namespace }}-{{ $name }}
subjects:
  {{- toYaml (list $subject) | nindent 2 }}
{{- end }}
