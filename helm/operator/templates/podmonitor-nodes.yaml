{{- if .Values.podMonitor.storageNodes }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "operator.fullname" . }}-nodes
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    matchNames:
      {{- include "operator.namespaces" . | fromJsonArray | toYaml | nindent 6 }}
  selector:
    matchLabels:
      app.kubernetes.io/name: openlake
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      # Alerts and the dashboard identify nodes by these labels.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance]
          targetLabel: openlake_cluster
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node_name
      {{- if .Values.podMonitor.dropPeerMetrics }}
      metricRelabelings:
        - sourceLabels: [__name__]
          regex: openlake_peer_(encrypted|round_trip_seconds|rdma_bytes_total|rdma_failures_total)
          action: drop
      {{- end }}
{{- end }}
