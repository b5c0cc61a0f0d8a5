# A team on the cluster of trial.yaml or one-node.yaml. The first two objects enable its namespace.
apiVersion: v1
kind: Namespace
metadata:
  name: vision
  labels: { openlake.dev/tenant: "true" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: openlake-openlake-operator-tenant, namespace: vision }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: openlake-openlake-operator-tenant }
subjects:
  - { kind: ServiceAccount, name: openlake-operator, namespace: openlake }
---
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeBucket
metadata: { name: checkpoints, namespace: vision }
spec:
  clusterRef: { name: trial, namespace: openlake }
  omittedSettings: Remove
---
# The operator writes its keys to the Secret of the same name.
apiVersion: openlake.dev/v1alpha2
kind: OpenLakeUser
metadata: { name: trainer, namespace: vision }
spec:
  clusterRef: { name: trial, namespace: openlake }
  buckets:
    - { name: checkpoints, access: ReadWrite }
---
# Writes an object and reads it. Its pod waits for the Secret.
apiVersion: batch/v1
kind: Job
metadata: { name: hello, namespace: vision }
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: hello
          image: amazon/aws-cli
          command: [sh, -ec, "echo hello | aws s3 cp - s3://checkpoints/hello; aws s3 cp s3://checkpoints/hello -"]
          envFrom:
            - secretRef: { name: trainer }
          env:
            - name: AWS_CA_BUNDLE    # set only if the cluster has a private CA
              valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } }
          volumeMounts:
            - { name: openlake, mountPath: /etc/openlake }
      volumes:
        - { name: openlake, secret: { secretName: trainer } }
