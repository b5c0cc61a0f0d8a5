# An evaluation cluster on any four nodes. It requires no GPU or RDMA, and stores data in plain directories.
# Writes tolerate one node failure, reads two.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: trial
spec:
  version: "0.6.0"
  image:
    repository: registry.example.com/openlake/node
  pools:
    - name: p0
      nodes:
        count: 4
        gpu: Ignore
        rdma: Ignore
      drives:
        directories:
          parent: /var/lib/openlake
          names: [d0]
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
