# Pruning the user revokes their keys. Pruning the bucket retains it with its objects.
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeBucket
metadata:
  name: checkpoints
  namespace: vision
spec:
  clusterRef: { name: lake, namespace: openlake }
  quota: { maxBytes: 2Ti }
---
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeUser
metadata:
  name: trainer
  namespace: vision
spec:
  clusterRef: { name: lake, namespace: openlake }
  buckets:
    - { name: checkpoints, access: ReadWrite }
