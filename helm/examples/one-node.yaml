# An evaluation cluster on a single node (kind, k3d, minikube): four directories on one disk act as four drives. It has no fault tolerance:
# losing the node or its disk loses all objects, and the store is down while the pod restarts. Restarts therefore require approval; `kubectl
# describe` shows the annotation to set.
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
        count: 1
        gpu: Ignore
        rdma: Ignore
      drives:
        directories:
          parent: /var/lib/openlake
          names: [d0, d1, d2, d3]
          mountCheck: Directory
      erasure:
        setSize: 4
        parity: 1
  io:
    cores: 1
    memory: 512Mi
  allowedNamespaces:
    from: Selector
    selector:
      matchLabels:
        openlake.dev/tenant: "true"
