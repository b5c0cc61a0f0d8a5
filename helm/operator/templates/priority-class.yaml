{{- if .Values.storagePriorityClass.create }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "operator.storagePriorityClass" . }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
value: {{ int .Values.storagePriorityClass.value }}
description: OpenLake storage pods, which jobs depend on and must not preempt.
{{- end }}
