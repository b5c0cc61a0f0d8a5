# A bucket, and a user for a team's jobs. The Secret `trainer` receives the environment variables that the AWS CLI and SDKs read:
#
#     envFrom: [{ secretRef: { name: trainer } }]
#
# A pod must also trust the Secret's `ca.crt`, as the Job of helm/examples/trial-team.yaml does.
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeBucket
metadata:
  name: checkpoints
spec:
  clusterRef:
    name: minimal
  versioning: Enabled
  quota:
    maxBytes: 2Ti
  lifecycle:
    - filter: { prefix: runs/ }
      expiration: { days: 30 }
    - noncurrentVersionExpiration: { noncurrentDays: 7 }
    - abortIncompleteMultipartUpload: { daysAfterInitiation: 2 }
---
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeUser
metadata:
  name: trainer
spec:
  clusterRef:
    name: minimal
  buckets:
    - name: checkpoints
      access: ReadWrite
