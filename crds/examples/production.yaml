# Eight GPU nodes with RDMA and four NVMe drives each. The operator selects the erasure coding: 13+3 for 8 x 4 drives. Reads and writes
# tolerate one node failure, and rolling restarts need no approval.
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: lake
  namespace: openlake
spec:
  version: "0.6.0"
  region: us-east-1
  image:
    repository: registry.example.com/openlake/node
  pools:
    - name: nvme
      nodes:
        count: 8
        gpu: Require
        rdma: Require
        selector:
          matchLabels:
            openlake.dev/storage: "true"
        topologyKey: topology.kubernetes.io/zone
      drives:
        # Each is a separate XFS filesystem, mounted under /mnt/openlake before the pod starts.
        directories:
          parent: /mnt/openlake
          names: [nvme0, nvme1, nvme2, nvme3]
          mountCheck: Strict
  io:
    engine: Auto
    cores: 4
    memory: 16Gi
  credentials:
    root:
      - secretRef:
          name: lake-root
  service:
    type: ClusterIP
  pod:
    # Keeps the OOM killer from choosing the storage node first. Requires CAP_SYS_RESOURCE on the nodes.
    env:
      - { name: OOM_SCORE_ADJUST, value: "0" }
    resources:
      requests:
        cpu: 4
        memory: 20Gi
      limits:
        memory: 24Gi
  update:
    type: Rolling
    minReadySeconds: 30
  disruption:
    guard: true
    maxUnavailableNodes: 1
