# The minimal cluster on the poll engine: what runs where io_uring is forbidden.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: poll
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
    engine: Poll
