# Values of the operator chart. values.schema.json validates them and rejects unknown keys.

image:
  # The repository of the operator image. A name under .invalid is a placeholder, which push.sh of a release replaces.
  repository: your-registry.invalid/openlake/operator
  # Defaults to the chart's appVersion.
  tag: ""
  # sha256:...; takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Replicas use leader election and fail over in seconds. The data path does not depend on the operator.
replicas: 2

# Existing namespaces in which the operator manages clusters. Defaults to the release namespace. Each gets its own Role.
watchNamespaces: []

# Existing namespaces of teams, in which the operator may write the Secrets of OpenLakeUsers. A change restarts the operator;
# `kubectl openlake enable` needs neither this list nor a restart.
tenantNamespaces: []

crds:
  # Installs the CRDs as part of the release, so that a chart upgrade also upgrades them.
  enabled: true
  # Keeps the CRDs, and with them every cluster, when the chart is uninstalled.
  keep: true

# For manifests that `helm template` renders: the API server refuses to delete the CRDs and the PriorityClass, as `kubectl delete -f` would.
deletionProtection: false

rbac:
  create: true

serviceAccount:
  create: true
  # Defaults to the release's full name. After a change, run `kubectl openlake enable` again for each team.
  name: ""
  annotations: {}

# With a lower CPU request on a busy machine, the operator can take a minute to report a lost node.
resources:
  requests:
    cpu: 200m
    memory: 128Mi
  limits:
    memory: 512Mi

# Security context of the operator's pod. If the platform assigns UIDs, as OpenShift does, set runAsUser and runAsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
# Security context of the operator's container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# For OpenShift: SecurityContextConstraints that grant the pods in the watched namespaces what storage pods require.
securityContextConstraints:
  create: false
  # Required for clusters on raw devices.
  allowPrivileged: false

# For clusters with pod.seccompProfile: Localhost. A DaemonSet installs files/seccomp.json in each kubelet's seccomp directory.
seccompProfile:
  install: false
  # The kubelet's seccomp directory.
  folder: /var/lib/kubelet/seccomp
  nodeSelector: {}
  tolerations:
    - operator: Exists
  # Set type: spc_t if SELinux is enforcing.
  seLinuxOptions: {}

# Default PriorityClass of storage and guard pods. Without it, any job with a priority can preempt them.
storagePriorityClass:
  # Uninstalling the chart keeps the class, because storage pods could not be recreated without it.
  create: true
  # Defaults to NAMESPACE-FULLNAME-storage. With create: false, the name of an existing class, or empty for none.
  name: ""
  # Jobs should have a lower priority. At most 1000000000. Immutable in Kubernetes: a different value requires a different name.
  value: 900000000

podMonitor:
  # Scrapes the operator. Requires the CRDs of the Prometheus Operator.
  enabled: false
  # Scrapes the storage nodes in all watched namespaces, on their admin port (9002 by default).
  storageNodes: false
  # Drops the series by peer, whose number grows with the square of the nodes. openlake_peer_connected stays, for an alert.
  dropPeerMetrics: false
  interval: 30s
  labels: {}

prometheusRule:
  # Alerts for the operator and the storage nodes (files/alerts.yaml). They require both PodMonitors.
  enabled: false
  labels: {}
  # URL of your copy of docs/operating/troubleshooting.md. Each alert links to its section.
  runbookUrl: docs/operating/troubleshooting.md

dashboard:
  # Creates a ConfigMap with the labels that Grafana's dashboard sidecar looks for.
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
# Defaults to the class of storage pods, so that jobs cannot preempt the operator either.
priorityClassName: ""

# Additional environment variables of the operator's container: [{name, value}].
env: []

# Additional Kubernetes objects to install with the release.
extraObjects: []
