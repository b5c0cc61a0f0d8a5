# Four GPU nodes with one drive each. crds/examples/production.yaml has a larger cluster.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: lake
  namespace: openlake
  annotations:
    # Removing this file from Git does not delete the cluster.
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  version: "0.6.0"
  image:
    repository: registry.example.com/openlake/node
  pools:
    - name: p0
      nodes:
        count: 4
      drives:
        directories:
          parent: /mnt/openlake
          names: [d0]
          # Remove this line once each directory is the mount point of its own drive.
          mountCheck: Directory
      erasure:
        setSize: 4
        parity: 2
  io:
    cores: 1
    memory: 512Mi
  allowedNamespaces:
    from: Selector
    selector:
      matchLabels:
        openlake.dev/tenant: "true"
