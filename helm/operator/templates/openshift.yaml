{{- /* What storage pods need of OpenShift, for all pods of the watched namespaces: host network and paths, root, any seccomp profile and SELinux type. */ -}}
{{- if .Values.securityContextConstraints.create }}
{{- $name := printf "%s-%s-storage" .Release.Namespace (include "operator.fullname" .) }}
{{- $labels := include "operator.labels" . }}
apiVersion: security.openshift.io/v1
kind: SecurityContextConstraints
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
allowHostDirVolumePlugin: true
allowHostIPC: false
allowHostNetwork: true
allowHostPID: false
allowHostPorts: true
# Raw devices open only in privileged containers.
allowPrivilegedContainer: {{ .Values.securityContextConstraints.allowPrivileged }}
allowPrivilegeEscalation: {{ .Values.securityContextConstraints.allowPrivileged }}
allowedCapabilities: [DAC_OVERRIDE, IPC_LOCK, SYS_RESOURCE]
defaultAddCapabilities: []
requiredDropCapabilities: []
priority: 0
readOnlyRootFilesystem: true
runAsUser:
  type: RunAsAny
fsGroup:
  type: RunAsAny
supplementalGroups:
  type: RunAsAny
seLinuxContext:
  type: RunAsAny
seccompProfiles: ["*"]
volumes: [configMap, emptyDir, hostPath, projected, secret]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [security.openshift.io]
    resources: [securitycontextconstraints]
    resourceNames: [{{ $name }}]
    verbs: [use]
{{- range $namespace := include "operator.namespaces" . | fromJsonArray }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:serviceaccounts:{{ $namespace }}
{{- end }}
{{- end }}
