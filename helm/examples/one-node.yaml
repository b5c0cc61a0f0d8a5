# A trial on a single node, as kind, k3d and minikube have: four folders of the node's one disk stand for four drives.
# It shows how the store is used and protects from nothing: with the node or its disk all objects are gone, and whenever the pod
# restarts nothing serves. So no restart begins by itself; `kubectl describe` names the annotation that lets one begin.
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
