{{- if .Values.storagePriorityClass.create }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ include "operator.storagePriorityClass" . }}
  labels:
    {{- include "operator.protectedLabels" . | nindent 4 }}
  annotations:
    {{- include "operator.kept" . | nindent 4 }}
value: {{ int .Values.storagePriorityClass.value }}
description: OpenLake storage pods, which jobs depend on and must not preempt.
{{- end }}
