# Values of the cluster chart: the name and spec of one OpenLakeCluster.

# Defaults to the release name.
name: ""
# If true, uninstalling the release keeps the cluster. If false, it deletes the pods. Data on the drives is retained either way.
keep: true
labels: {}
annotations: {}

# See docs/reference/custom-resources.md. spec.version defaults to the chart's appVersion, so a chart upgrade also upgrades the nodes
# unless you set it. These defaults select four GPU nodes with RDMA and one mounted drive each, with 2 data + 2 parity shards.
# The pods get an RDMA NIC only with spec.transport.rdma.resource or resources; see docs/operating/rdma.md.
spec:
  pools:
    - name: p0
      nodes:
        count: 4
        gpu: Require
        rdma: Require
      drives:
        directories:
          parent: /mnt/openlake
          names: [d0]
          mountCheck: Strict
      erasure:
        setSize: 4
        parity: 2
