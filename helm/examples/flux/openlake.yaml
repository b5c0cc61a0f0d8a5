# Has Flux apply the directories of helm/examples/repository from your Git repository: docs/operating/gitops.md.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: openlake
  namespace: flux-system
spec:
  interval: 1m
  url: https://git.example.com/storage/openlake.git
  ref:
    branch: main
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: openlake-namespaces
  namespace: flux-system
spec:
  sourceRef: { kind: GitRepository, name: openlake }
  path: ./namespaces
  interval: 10m
  retryInterval: 30s
  timeout: 5m
  prune: true
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: openlake-operator
  namespace: flux-system
spec:
  sourceRef: { kind: GitRepository, name: openlake }
  path: ./flux
  dependsOn: [{ name: openlake-namespaces }]
  interval: 10m
  retryInterval: 30s
  timeout: 5m
  prune: true
  wait: true
---
# The timeout must cover a rolling restart: about a minute for each node.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: openlake-cluster
  namespace: flux-system
spec:
  sourceRef: { kind: GitRepository, name: openlake }
  path: ./cluster
  dependsOn: [{ name: openlake-operator }]
  interval: 10m
  retryInterval: 30s
  timeout: 15m
  prune: true
  wait: true
---
# It does not depend on the cluster, so that a key can be revoked during a rollout or while a node is down.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: openlake-teams
  namespace: flux-system
spec:
  sourceRef: { kind: GitRepository, name: openlake }
  path: ./teams
  dependsOn: [{ name: openlake-operator }]
  interval: 10m
  retryInterval: 30s
  timeout: 5m
  prune: true
  wait: true
