# Generated from operator/api by `npm run generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakeusers.openlake.dev
spec:
  group: openlake.dev
  scope: Namespaced
  names:
    kind: OpenLakeUser
    plural: openlakeusers
    singular: openlakeuser
    listKind: OpenLakeUserList
    shortNames:
      - olu
  versions:
    - name: v1alpha2
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          description: Whether the spec is applied.
        - name: Secret
          type: string
          jsonPath: .status.secretName
          description: Secret with the access key.
        - name: Cluster
          type: string
          jsonPath: .spec.clusterRef.name
          description: Name of the OpenLakeCluster.
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          description: Reason of condition Ready. InForce means applied.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
          description: Message of condition Ready.
      schema:
        openAPIV3Schema:
          type: object
          description: An IAM user of an OpenLakeCluster, with bucket permissions and an access key in a Secret.
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              properties:
                clusterRef:
                  type: object
                  properties:
                    name:
                      type: string
                      minLength: 1
                      maxLength: 40
                      description: Name of the OpenLakeCluster.
                    namespace:
                      type: string
                      minLength: 1
                      maxLength: 63
                      description: Namespace of the cluster, if different. The cluster's `allowedNamespaces` must permit this namespace.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - name
                buckets:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        minLength: 1
                        maxLength: 253
                        description: Name of an OpenLakeBucket in the same namespace.
                      access:
                        type: string
                        enum:
                          - ReadOnly
                          - WriteOnly
                          - ReadWrite
                        description: "`ReadOnly`: list and read. `WriteOnly`: upload. `ReadWrite`: both, and delete (not noncurrent versions)."
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - name
                      - access
                  maxItems: 32
                  default: []
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: Buckets that the user may access.
                policies:
                  type: array
                  items:
                    x-kubernetes-preserve-unknown-fields: true
                    description: An IAM policy document, as a JSON string or as YAML.
                  maxItems: 10
                  description: Additional IAM policies. Allowed only in the cluster's namespace, because they can grant any permission.
                rateLimit:
                  type: object
                  properties:
                    requestsPerSecond:
                      type: integer
                      minimum: 1
                      description: Maximum rate of S3 requests, across all nodes.
                    bytesPerSecond:
                      description: Maximum rate of reads plus writes, across all nodes, such as `500Mi`. At least 64Ki.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                  x-kubernetes-preserve-unknown-fields: true
                  description: Rate limit of the user, for all their keys together. An administrator's lower rate takes precedence.
                secretName:
                  type: string
                  pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                  maxLength: 253
                  description: Name of the Secret that receives the access key. Defaults to the name of the resource.
                keys:
                  type: object
                  properties:
                    rotation:
                      type: string
                      maxLength: 64
                      description: Any string. Changing it rotates the access key.
                    gracePeriodSeconds:
                      type: integer
                      minimum: 0
                      maximum: 31536000
                      default: 86400
                      description: How long the previous access key remains valid after a rotation.
                  x-kubernetes-preserve-unknown-fields: true
                  default:
                    gracePeriodSeconds: 86400
                policy:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: Not supported. Use spec.policies.
                prefix:
                  type: string
                  maxLength: 1024
                  description: Not supported. Use a policy that names the prefix.
              x-kubernetes-preserve-unknown-fields: true
              required:
                - clusterRef
              x-kubernetes-validations:
                - rule: self.clusterRef.name == oldSelf.clusterRef.name && has(self.clusterRef.__namespace__) == has(oldSelf.clusterRef.__namespace__) && (!has(self.clusterRef.__namespace__) || self.clusterRef.__namespace__ == oldSelf.clusterRef.__namespace__)
                  message: "expected no change: clusterRef is immutable"
                - rule: "!has(self.policy)"
                  message: expected spec.policies instead of this field
                  fieldPath: .policy
                - rule: "!has(self.prefix)"
                  message: expected a policy that names the prefix instead of this field
                  fieldPath: .prefix
            status:
              type: object
              properties:
                observedGeneration:
                  type: integer
                conditions:
                  type: array
                  items:
                    type: object
                    properties:
                      type:
                        type: string
                        maxLength: 64
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      reason:
                        type: string
                        maxLength: 64
                      message:
                        type: string
                        maxLength: 1024
                      observedGeneration:
                        type: integer
                      lastTransitionTime:
                        type: string
                        maxLength: 40
                        format: date-time
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                  maxItems: 8
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                userName:
                  type: string
                  maxLength: 64
                  description: IAM user name in the cluster.
                arn:
                  type: string
                  maxLength: 256
                  description: ARN of the user, for use as a principal in bucket policies.
                secretName:
                  type: string
                  maxLength: 253
                accessKeyId:
                  type: string
                  maxLength: 128
                  description: ID of the access key in the Secret.
                rotation:
                  type: string
                  maxLength: 64
                  description: Value of `keys.rotation` when the access key was created.
                keptAllows:
                  type: array
                  items:
                    type: object
                    properties:
                      policy:
                        type: string
                        maxLength: 32
                        description: The rejected policy, such as `spec.policies[0]`.
                      statement:
                        type: string
                        description: The statement, as JSON.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - policy
                      - statement
                  description: Each `Allow` that stays in effect in place of a rejected policy, until that is corrected or removed.
                oldKey:
                  type: object
                  properties:
                    accessKeyId:
                      type: string
                      maxLength: 128
                    until:
                      type: string
                      maxLength: 40
                      format: date-time
                  description: The previous access key, and when it is revoked.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - accessKeyId
                    - until
              x-kubernetes-preserve-unknown-fields: true
              default:
                observedGeneration: -1
          x-kubernetes-validations:
            - rule: has(self.status) || (self.spec.clusterRef.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$'))
              message: 'expected the name of an OpenLakeCluster, without its namespace: lowercase letters, digits and "-"'
              fieldPath: .spec.clusterRef.name
            - rule: (self.spec.clusterRef.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')) || !(oldSelf.spec.clusterRef.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$'))
              message: 'expected the name of an OpenLakeCluster, without its namespace: lowercase letters, digits and "-"'
              fieldPath: .spec.clusterRef.name
            - rule: has(self.status) || (!has(self.spec.clusterRef.__namespace__) || self.spec.clusterRef.__namespace__.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'))
              message: 'expected the name of a namespace: lowercase letters, digits and "-"'
              fieldPath: .spec.clusterRef.namespace
            - rule: (!has(self.spec.clusterRef.__namespace__) || self.spec.clusterRef.__namespace__.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')) || !(!has(oldSelf.spec.clusterRef.__namespace__) || oldSelf.spec.clusterRef.__namespace__.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'))
              message: 'expected the name of a namespace: lowercase letters, digits and "-"'
              fieldPath: .spec.clusterRef.namespace
            - rule: has(self.status) || (!has(self.spec.secretName) || self.spec.secretName.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))
              message: expected the name of a Secret, with a letter or digit on both sides of each "."
              fieldPath: .spec.secretName
            - rule: (!has(self.spec.secretName) || self.spec.secretName.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')) || !(!has(oldSelf.spec.secretName) || oldSelf.spec.secretName.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))
              message: expected the name of a Secret, with a letter or digit on both sides of each "."
              fieldPath: .spec.secretName
