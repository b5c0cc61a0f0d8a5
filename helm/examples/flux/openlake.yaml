# Installs the operator and the clusters with Flux. The status of an OpenLakeCluster follows kstatus, so `wait: true` succeeds when every
# cluster is Ready and fails immediately when one is Stalled.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: openlake
  namespace: flux-system
spec:
  interval: 10m
  url: https://git.example.com/storage/openlake.git
  ref:
    branch: main
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: openlake-operator
  namespace: flux-system
spec:
  interval: 10m
  targetNamespace: openlake
  install:
    createNamespace: true
  chart:
    spec:
      chart: helm/operator
      reconcileStrategy: Revision
      sourceRef:
        kind: GitRepository
        name: openlake
  values:
    image:
      repository: registry.example.com/openlake/operator
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: clusters
  namespace: flux-system
spec:
  interval: 10m
  url: https://git.example.com/storage/clusters.git
  ref:
    branch: main
---
# Pruning is disabled, so that removing a file from Git cannot delete a cluster.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: openlake-clusters
  namespace: flux-system
spec:
  interval: 10m
  timeout: 15m
  prune: false
  wait: true
  sourceRef:
    kind: GitRepository
    name: clusters
  path: ./openlake
  targetNamespace: openlake
