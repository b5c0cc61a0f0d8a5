# Four processes with one drive each, 2 data + 2 parity: every request crosses the peer links.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: bench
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
    cores: 1
    memory: 512Mi
