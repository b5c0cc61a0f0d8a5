# Six nodes with one drive each, 4 data + 2 parity shards: two thirds of the raw space are usable.
# Writes tolerate one node failure, reads two.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: six-nodes
spec:
  version: "0.6.0"
  pools:
    - name: p0
      nodes:
        count: 6
        gpu: Ignore
        rdma: Ignore
      drives:
        directories:
          parent: /mnt/openlake
          names: [d0]
          mountCheck: Directory
      erasure:
        setSize: 6
        parity: 2
  io:
    cores: 1
    memory: 256Mi
