# A small cluster that tolerates one node failure: 4 nodes with one drive each, 2 data + 2 parity shards.
# It uses plain directories and has no hardware requirements. `npm start` runs it as local processes.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: minimal
spec:
  version: "0.6.0"
  pools:
    - name: p0
      nodes:
        count: 4
        gpu: Ignore
        rdma: Ignore
      drives:
        directories:
          parent: /mnt/openlake
          names: [d0]
          mountCheck: Directory
      erasure:
        setSize: 4
        parity: 2
  io:
    memory: 256Mi
