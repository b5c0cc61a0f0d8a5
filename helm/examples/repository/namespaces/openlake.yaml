# Never pruned: it holds the cluster, and the Secrets with its identity and master keys.
apiVersion: v1
kind: Namespace
metadata:
  name: openlake
  labels:
    # Storage pods use the host network and host paths.
    pod-security.kubernetes.io/enforce: privileged
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
