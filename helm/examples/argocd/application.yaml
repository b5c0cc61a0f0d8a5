# Installs the operator with Argo CD from this repository. Server-side apply is required because the CRD is too large for the last-applied
# annotation. The sync wave installs the operator before the clusters that need its CRD.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: openlake-operator
  namespace: argocd
  annotations:
    argocd.argoproj.io/sync-wave: "-1"
spec:
  project: default
  source:
    repoURL: https://git.example.com/storage/openlake.git
    targetRevision: main
    path: helm/operator
    helm:
      valuesObject:
        image:
          repository: registry.example.com/openlake/operator
  destination:
    server: https://kubernetes.default.svc
    namespace: openlake
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
      - CreateNamespace=true
      - ServerSideApply=true
---
# The clusters: plain resources in your own repository. Child objects have no tracking label, so they never show as out of sync. Server-side
# diff accounts for the defaults that the API server fills in. Pruning is disabled, so that removing a file from Git cannot delete a
# cluster.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: openlake-clusters
  namespace: argocd
  annotations:
    argocd.argoproj.io/compare-options: ServerSideDiff=true
spec:
  project: default
  source:
    repoURL: https://git.example.com/storage/clusters.git
    targetRevision: main
    path: openlake
  destination:
    server: https://kubernetes.default.svc
    namespace: openlake
  syncPolicy:
    automated:
      prune: false
      selfHeal: true
    syncOptions:
      - ServerSideApply=true
