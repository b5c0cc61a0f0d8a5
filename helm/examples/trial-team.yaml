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
          args: [sh, -ec, "echo hello | aws s3 cp - s3://checkpoints/hello; aws s3 cp s3://checkpoints/hello -"]
          command:    # joins a private CA and the image's roots, then runs args
            - sh
            - -ec
            - |
              if [ -s /etc/openlake-secret/ca.crt ]; then
                { cat /etc/openlake-secret/ca.crt; echo; } > /etc/openlake/ca.crt
                for roots in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt \
                    /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
                  if [ -s "$roots" ]; then cat "$roots" >> /etc/openlake/ca.crt; break; fi
                done
              fi
              exec "$@"
            - sh
          envFrom:
            - secretRef: { name: trainer }
          env:    # set only if the cluster has a private CA
            - { name: AWS_CA_BUNDLE, valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } } }
            - { name: SSL_CERT_FILE, valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } } }
            - { name: REQUESTS_CA_BUNDLE, valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } } }
            - { name: CURL_CA_BUNDLE, valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } } }
            - { name: NODE_EXTRA_CA_CERTS, valueFrom: { secretKeyRef: { name: trainer, key: ca.path, optional: true } } }
          volumeMounts:
            - { name: openlake-secret, mountPath: /etc/openlake-secret }
            - { name: openlake-ca, mountPath: /etc/openlake }
      volumes:
        - { name: openlake-secret, secret: { secretName: trainer } }
        - { name: openlake-ca, emptyDir: {} }
