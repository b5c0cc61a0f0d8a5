# Values of the operator's chart. values.schema.json says what is accepted; unknown keys are refused.

image:
  # Where you pushed it. None is published, and this name leads nowhere.
  repository: your-registry.invalid/openlake/operator
  # Default: the chart's appVersion.
  tag: ""
  # sha256:...; wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Two replicas hand over in seconds; only the one that holds the Lease works. The data path needs neither.
replicas: 2

# Namespaces whose clusters are managed; they must exist. Empty: the namespace of the release. Each gets a Role of its own.
watchNamespaces: []

# Further namespaces, for OpenLakeBuckets and OpenLakeUsers alone; they must exist. Each gets a small Role, and no cluster runs there.
tenantNamespaces: []

crds:
  # The CRD is part of the release, so that an upgrade of the chart upgrades it.
  enabled: true
  # Uninstalling the chart keeps the CRD, and with it every cluster.
  keep: true

rbac:
  create: true

serviceAccount:
  create: true
  # Default: the release's full name.
  name: ""
  annotations: {}

# With a smaller share of a busy machine's processors it names a lost node only after a minute.
resources:
  requests:
    cpu: 200m
    memory: 128Mi
  limits:
    memory: 512Mi

# Of the operator's pod. Where the platform gives users, as OpenShift does: runAsUser: null and runAsGroup: null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
# Of its container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# For storage pods on OpenShift: lets pods of the watched namespaces do what storage pods have to.
securityContextConstraints:
  create: false
  # For clusters on raw devices.
  allowPrivileged: false

# For clusters with pod.seccompProfile: Localhost: a pod on each node that puts files/seccomp.json where its kubelet looks for profiles.
seccompProfile:
  install: false
  # The kubelet's, where it is another one.
  folder: /var/lib/kubelet/seccomp
  nodeSelector: {}
  tolerations:
    - operator: Exists
  # type: spc_t where SELinux is enforced.
  seLinuxOptions: {}

# PriorityClass of storage pods and their guards, where a cluster names none. Without it any job with a priority takes their place.
storagePriorityClass:
  # Uninstalling the chart keeps it: without it no storage pod could start again.
  create: true
  # Default: namespace and full name of the release, and "storage". With create false: one that exists; empty: none.
  name: ""
  # Jobs should stay below. At most 1000000000; system classes are above. Kubernetes never changes it: another value needs another name.
  value: 900000000

podMonitor:
  # The operator's own metrics. Needs the CRDs of the Prometheus operator.
  enabled: false
  # Those of the storage nodes, in all watched namespaces. Prometheus asks port 9002 of each node.
  storageNodes: false
  interval: 30s
  labels: {}

prometheusRule:
  # Alerts on operator and storage nodes (files/alerts.yaml); they need both kinds of metrics.
  enabled: false
  labels: {}
  # Where your people read docs/operating/troubleshooting.md; each alert links to its section.
  runbookUrl: docs/operating/troubleshooting.md

dashboard:
  # A ConfigMap that Grafana's sidecar finds by its label.
  enabled: false
  labels:
    grafana_dashboard: "1"
  annotations: {}

disruptionBudget:
  enabled: true

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpread: true
# Default: that of storage pods, so that no job takes the place of the operator either.
priorityClassName: ""

# Further variables of the operator's container: [{name, value}].
env: []

# Further objects that come with the release.
extraObjects: []
