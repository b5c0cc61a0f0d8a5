# Every option of helm/operator away from its default, for the snapshot.
nameOverride: lake-operator
image:
  repository: registry.example.com/openlake/operator
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullPolicy: Always
imagePullSecrets: [registry-login]
replicas: 3
watchNamespaces: [lake-a, lake-b]
tenantNamespaces: [team-a]
serviceAccount:
  name: lake-operator
  annotations:
    example.com/owner: storage
resources:
  requests:
    cpu: 100m
podSecurityContext:
  runAsUser: null
  runAsGroup: null
securityContextConstraints:
  create: true
  allowPrivileged: true
seccompProfile:
  install: true
  nodeSelector:
    openlake.dev/storage: "true"
  seLinuxOptions:
    type: spc_t
storagePriorityClass:
  name: lake-storage
  value: 1000000
podMonitor:
  enabled: true
  storageNodes: true
  dropPeerMetrics: true
  interval: 15s
  labels:
    release: monitoring
prometheusRule:
  enabled: true
  labels:
    release: monitoring
  runbookUrl: https://wiki.example.com/openlake/troubleshooting
dashboard:
  enabled: true
  annotations:
    grafana_folder: Storage
podLabels:
  team: storage
podAnnotations:
  example.com/note: hello
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 1
        preference:
          matchExpressions:
            - key: node-role.kubernetes.io/control-plane
              operator: Exists
priorityClassName: system-cluster-critical
env:
  - name: NODE_OPTIONS
    value: --max-old-space-size=384
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata:
      name: extra
      namespace: openlake
    data:
      key: value
