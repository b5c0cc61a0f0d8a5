# A cluster with a remote, and a bucket whose checkpoints are written back to it. Replace the endpoint, the keys and the remote bucket.
apiVersion: v1
kind: Secret
metadata:
  name: origin
stringData:
  AWS_ACCESS_KEY_ID: replace-me
  AWS_SECRET_ACCESS_KEY: replace-me
---
apiVersion: openlake.dev/v1alpha1
kind: OpenLakeCluster
metadata:
  name: linked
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
  remotes:
    - name: origin
      provider: Other
      endpoint: http://127.0.0.1:9500
      region: us-east-1
      credentials:
        secretRef: { name: origin }
      allow:
        - { namespace: default, bucket: corp, prefix: vision/ }
---
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeBucket
metadata:
  name: checkpoints
spec:
  clusterRef:
    name: linked
  remote:
    name: origin
    bucket: corp
    prefix: vision/checkpoints/
    mode: WriteBack
    maxBytes: 100Gi
