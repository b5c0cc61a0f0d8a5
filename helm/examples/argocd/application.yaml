# Has Argo CD apply the directories of helm/examples/repository from your Git repository: docs/operating/gitops.md. The last two
# Applications retry until the first has created the namespaces and CRDs. Server-side diff accounts for the defaults of the API server.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: openlake-operator
  namespace: argocd
  annotations:
    argocd.argoproj.io/compare-options: ServerSideDiff=true
spec:
  project: default
  sources:
    - repoURL: https://git.example.com/storage/openlake.git
      targetRevision: main
      path: namespaces
    # The chart that push.sh has published.
    - repoURL: registry.example.com/openlake
      chart: openlake-operator
      targetRevision: "0.6.0"
  destination:
    server: https://kubernetes.default.svc
    namespace: openlake
  syncPolicy:
    automated: { prune: true, selfHeal: true }
    syncOptions: [ServerSideApply=true]
    retry: { limit: 10, refresh: true, backoff: { duration: 5s, factor: 2, maxDuration: 1m } }
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: openlake-cluster
  namespace: argocd
  annotations:
    argocd.argoproj.io/compare-options: ServerSideDiff=true
spec:
  project: default
  source:
    repoURL: https://git.example.com/storage/openlake.git
    targetRevision: main
    path: cluster
  destination:
    server: https://kubernetes.default.svc
  syncPolicy:
    automated: { prune: true, selfHeal: true }
    syncOptions: [ServerSideApply=true]
    retry: { limit: 10, refresh: true, backoff: { duration: 5s, factor: 2, maxDuration: 1m } }
---
# An Application of its own, so that a key can be revoked during a rollout or while a node is down.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: openlake-teams
  namespace: argocd
  annotations:
    argocd.argoproj.io/compare-options: ServerSideDiff=true
spec:
  project: default
  source:
    repoURL: https://git.example.com/storage/openlake.git
    targetRevision: main
    path: teams
  destination:
    server: https://kubernetes.default.svc
  syncPolicy:
    automated: { prune: true, selfHeal: true, allowEmpty: true }
    syncOptions: [ServerSideApply=true]
    retry: { limit: 10, refresh: true, backoff: { duration: 5s, factor: 2, maxDuration: 1m } }
