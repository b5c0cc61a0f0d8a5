# A trial on any four nodes: no GPU or RDMA asked for, data in plain folders of the nodes' own disks.
# Any one node may be down for writes, any two for reads.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: trial
spec:
  version: "0.2.0"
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
