---
# Source: openlake-operator/templates/priority-class.yaml
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: openlake-openlake-operator-storage
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
    openlake.dev/protected: "true"
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
value: 900000000
description: OpenLake storage pods, which jobs depend on and must not preempt.

---
# Source: openlake-operator/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: openlake-operator
  namespace: openlake
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: openlake-operator
      app.kubernetes.io/instance: openlake-operator

---
# Source: openlake-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: openlake-operator
  namespace: openlake
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0

---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakebuckets.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
    openlake.dev/protected: "true"
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: openlake.dev
  scope: Namespaced
  names:
    kind: OpenLakeBucket
    plural: openlakebuckets
    singular: openlakebucket
    listKind: OpenLakeBucketList
    shortNames:
      - olb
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
        - name: Bucket
          type: string
          jsonPath: .status.bucketName
          description: Name of the S3 bucket.
        - name: Remote
          type: string
          jsonPath: .status.remote.state
          priority: 1
          description: State of the link.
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
          description: An S3 bucket in an OpenLakeCluster, with its settings.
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
                bucketName:
                  type: string
                  pattern: ^[a-z0-9][-a-z0-9.]{1,61}[a-z0-9]$
                  maxLength: 63
                  description: Name of the bucket. Defaults to the name of the resource. Immutable.
                cache:
                  type: object
                  properties:
                    maxBytes:
                      description: Total size above which objects are evicted, such as `200Gi`. At least 1Mi.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    maxAge:
                      description: Age at which objects are evicted, such as `1h`, or in seconds. From 1s to 365d. Defaults to no limit.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                  description: Makes it a cache bucket, which keeps one copy of each object and evicts the oldest. Cannot be added or removed later. Excludes `versioning`, `objectLock`, `quota`, `lifecycle`, `etag` and `remote`.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - maxBytes
                versioning:
                  type: string
                  enum:
                    - Enabled
                    - Suspended
                  description: "Versioning state of the bucket: `Enabled` or `Suspended`."
                objectLock:
                  type: object
                  properties:
                    mode:
                      type: string
                      enum:
                        - GOVERNANCE
                        - COMPLIANCE
                      description: Default retention mode. Requires `days` or `years`.
                    days:
                      type: integer
                      minimum: 1
                      maximum: 36500
                      description: Default retention period in days.
                    years:
                      type: integer
                      minimum: 1
                      maximum: 100
                      description: Default retention period in years.
                  x-kubernetes-preserve-unknown-fields: true
                  description: "Enables Object Lock and versioning. Cannot be disabled again. `{}`: no default retention."
                encryption:
                  type: object
                  properties:
                    algorithm:
                      type: string
                      enum:
                        - AES256
                      description: "`AES256`: SSE-S3, with a master key of the cluster."
                  description: "Default encryption of new objects. `{}`: objects are encrypted only if the request asks for it."
                  x-kubernetes-preserve-unknown-fields: true
                quota:
                  type: object
                  properties:
                    maxBytes:
                      description: Maximum total size, such as `500Gi`.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    maxObjects:
                      type: integer
                      minimum: 0
                      description: Maximum number of objects.
                  x-kubernetes-preserve-unknown-fields: true
                  description: "Quota of the bucket. `{}`: no limits."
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
                  description: "Rate limit of the bucket, for all users but the root user together. `{}`: no limit."
                etag:
                  type: string
                  enum:
                    - md5
                    - crc64
                  description: "ETag algorithm of new objects: `md5`, or `crc64`, which takes less CPU. Existing objects keep their ETags."
                lifecycle:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: string
                        minLength: 1
                        maxLength: 255
                        description: Identifier of the rule.
                      status:
                        type: string
                        enum:
                          - Enabled
                          - Disabled
                        nullable: true
                        default: Enabled
                        description: "`Enabled` or `Disabled`. A disabled rule is not applied."
                      filter:
                        type: object
                        properties:
                          prefix:
                            type: string
                            nullable: true
                            maxLength: 1024
                            description: Matches objects whose keys have this prefix.
                          allKeys:
                            type: boolean
                            description: If `true`, matches all keys. A rule with `expiration.days` or `expiration.date` needs this or another filter.
                          tags:
                            nullable: true
                            type: object
                            additionalProperties:
                              nullable: true
                              type: string
                              maxLength: 4096
                            maxProperties: 10
                            description: Matches objects that have all of these tags.
                          objectSizeGreaterThan:
                            type: integer
                            nullable: true
                            minimum: 0
                            description: Matches objects larger than this, in bytes.
                          objectSizeLessThan:
                            type: integer
                            nullable: true
                            minimum: 1
                            description: Matches objects smaller than this, in bytes.
                        x-kubernetes-preserve-unknown-fields: true
                        nullable: true
                        default: {}
                      expiration:
                        type: object
                        properties:
                          days:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after its creation at which an object expires.
                          date:
                            type: string
                            maxLength: 40
                            description: "Expiration date at midnight UTC: `2030-01-01T00:00:00Z`."
                          expiredObjectDeleteMarker:
                            type: boolean
                            description: Removes delete markers with no noncurrent versions.
                        x-kubernetes-preserve-unknown-fields: true
                      noncurrentVersionExpiration:
                        type: object
                        properties:
                          noncurrentDays:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after which a noncurrent version expires, counted from when it became noncurrent.
                          newerNoncurrentVersions:
                            type: integer
                            nullable: true
                            minimum: 1
                            maximum: 100
                            description: Number of noncurrent versions of each object to retain.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - noncurrentDays
                      abortIncompleteMultipartUpload:
                        type: object
                        properties:
                          daysAfterInitiation:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Number of days after which an incomplete multipart upload is aborted.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - daysAfterInitiation
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 100
                  description: "Lifecycle rules. `[]`: none."
                policy:
                  x-kubernetes-preserve-unknown-fields: true
                  description: "Bucket policy in the IAM policy language, as a JSON string or as YAML. `{}`: no policy."
                cors:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: string
                        minLength: 1
                        maxLength: 255
                        description: Identifier of the rule.
                      allowedOrigins:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Origins that may send cross-origin requests, such as `https://app.example.com`, or `*`.
                      allowedMethods:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: "Allowed HTTP methods: `GET`, `HEAD`, `PUT`, `POST`, `DELETE`."
                      allowedHeaders:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Request headers that a preflight request may ask for, or `*`.
                      exposeHeaders:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Response headers that scripts may read, such as `ETag`.
                      maxAgeSeconds:
                        type: integer
                        minimum: 0
                        maximum: 86400
                        description: How long browsers may cache a preflight.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - allowedOrigins
                      - allowedMethods
                  maxItems: 100
                  description: "Cross-origin resource sharing (CORS) rules. `[]`: none."
                tags:
                  type: object
                  additionalProperties:
                    type: string
                    maxLength: 4096
                  maxProperties: 50
                  description: "Tags of the bucket. `{}`: none."
                remote:
                  type: object
                  properties:
                    name:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                      maxLength: 63
                      description: Name of an entry of the cluster's `spec.remotes`, whose `allow` must permit this link.
                    bucket:
                      type: string
                      pattern: ^[A-Za-z0-9][-._A-Za-z0-9]{1,253}[A-Za-z0-9]$
                      maxLength: 255
                      description: Bucket at the remote.
                    prefix:
                      type: string
                      nullable: true
                      maxLength: 512
                      description: Folder in that bucket.
                    allKeys:
                      type: boolean
                      description: If `true`, links the whole bucket. A new link needs this or `prefix`.
                    mode:
                      type: string
                      enum:
                        - Backup
                        - ReadOnly
                        - WriteBack
                      description: "`Backup` uploads writes, `ReadOnly` serves remote objects, `WriteBack` does both. Can change only to `WriteBack`."
                    deletes:
                      type: string
                      enum:
                        - Keep
                        - Mirror
                      description: "Whether a `Backup` deletes at the remote too: `Keep` (the default) or `Mirror`. `WriteBack` always mirrors."
                    maxBytes:
                      description: Size above which objects that the remote has are evicted, such as `50Ti`. Not for `Backup`.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    maxPendingBytes:
                      description: Size of the pending writes at which further writes get 503 SlowDown. Defaults to no limit.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    syncInterval:
                      description: "How often changes at the remote are imported, such as `10m`, or in seconds. `0`: on request. Defaults to `1h`."
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    uploadLast:
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 255
                      maxItems: 32
                      description: "Suffixes of keys that are uploaded after earlier writes in their folder. `[]`: none. Defaults to `.metadata`, `_SUCCESS`, `.index.json` and `/config.json`; an existing link with only the first two keeps them."
                    pins:
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 512
                      maxItems: 32
                      description: Prefixes of keys that are never evicted.
                    guard:
                      type: string
                      enum:
                        - Uploads
                        - All
                      description: "Which local copies are defended against losses at the remote: `Uploads`, or `All`, including fetched ones. `All` follows no loss or expiration without `openlake remote sync --force`. If omitted, the link keeps its value: `Uploads` for a new link, `All` for a `WriteBack` link that was stored without one. Not for `Backup`."
                    eviction:
                      type: string
                      enum:
                        - LeastRecentlyUsed
                        - KeepCached
                      description: "`LeastRecentlyUsed` (the default), or `KeepCached`: a full bucket serves misses without storing them. Not for `Backup`."
                    proof:
                      type: string
                      enum:
                        - Checksum
                        - Download
                      description: "How a guarded object is checked before its eviction: by the remote's `Checksum`, if it states one (the default), or always by a `Download`. Not for `Backup`."
                    remoteExpirations:
                      type: array
                      items:
                        type: object
                        properties:
                          prefix:
                            type: string
                            nullable: true
                            maxLength: 512
                            description: Prefix of the keys, relative to the link's.
                          allKeys:
                            type: boolean
                            description: If `true`, the rule is for all keys of the link. A new rule needs this or `prefix`.
                          days:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Age in days at which the remote deletes an object.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - days
                      maxItems: 32
                      description: The remote's own expiration rules. An object that they have removed is neither reported nor repaired, and `ReadOnly` and `WriteBack` delete it here too. After a change of the mode, a rule holds such deletions until it is confirmed.
                  x-kubernetes-preserve-unknown-fields: true
                  description: Links the bucket to a remote bucket. Removing it unlinks the bucket, unless that would leave data behind.
                  required:
                    - name
                    - bucket
                    - mode
                omittedSettings:
                  type: string
                  enum:
                    - Revert
                    - Remove
                    - Warn
                    - Keep
                  description: What becomes of a setting that this spec omits. `Revert`, the default, removes it if the resource had applied it. `Remove` removes any. `Warn` reports what `Revert` would remove. `Keep` leaves it without a report.
                deletionPolicy:
                  type: string
                  enum:
                    - Retain
                    - Delete
                  default: Retain
                  description: "`Retain` keeps the bucket when the resource is deleted. `Delete` waits until the bucket is empty and deletes it. Both end the resource's lifecycle rules and public access."
                prefix:
                  type: string
                  maxLength: 1024
                  description: Not supported. Use spec.lifecycle[].filter.prefix or spec.remote.prefix.
                filter:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: Not supported. Use spec.lifecycle[].filter.
                policies:
                  type: array
                  items:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 64
                  description: Not supported. Use spec.policy.
                bucketPolicy:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  description: Not supported. Use spec.policy.
                objectLockEnabled:
                  type: boolean
                  description: Not supported. Use spec.objectLock.
                versioned:
                  type: boolean
                  description: Not supported. Use spec.versioning.
              x-kubernetes-preserve-unknown-fields: true
              required:
                - clusterRef
              x-kubernetes-validations:
                - rule: has(self.bucketName) == has(oldSelf.bucketName) && (!has(self.bucketName) || self.bucketName == oldSelf.bucketName)
                  message: "expected no change: bucketName is immutable"
                - rule: self.clusterRef.name == oldSelf.clusterRef.name && has(self.clusterRef.__namespace__) == has(oldSelf.clusterRef.__namespace__) && (!has(self.clusterRef.__namespace__) || self.clusterRef.__namespace__ == oldSelf.clusterRef.__namespace__)
                  message: "expected no change: clusterRef is immutable"
                - rule: has(self.cache) == has(oldSelf.cache)
                  message: "expected no change: cache cannot be added or removed"
                - rule: "!has(self.cache) || !has(self.versioning)"
                  message: expected no versioning, which a cache bucket does not support
                - rule: "!has(self.cache) || !has(self.objectLock)"
                  message: expected no objectLock, which a cache bucket does not support
                - rule: "!has(self.cache) || !has(self.quota)"
                  message: expected no quota, which a cache bucket does not support
                - rule: "!has(self.cache) || !has(self.lifecycle)"
                  message: expected no lifecycle, which a cache bucket does not support
                - rule: "!has(self.cache) || !has(self.etag)"
                  message: expected no etag, which a cache bucket does not support
                - rule: "!has(self.cache) || !has(self.remote)"
                  message: expected no remote, which a cache bucket does not support
                - rule: "!has(self.remote) || self.remote.mode == 'Backup' || !has(self.versioning)"
                  message: expected no versioning, which a link supports only in the mode Backup
                - rule: "!has(self.remote) || self.remote.mode == 'Backup' || !has(self.objectLock)"
                  message: expected no objectLock, which a link supports only in the mode Backup
                - rule: "!has(self.prefix)"
                  message: expected spec.lifecycle[].filter.prefix or spec.remote.prefix instead of this field
                  fieldPath: .prefix
                - rule: "!has(self.filter)"
                  message: expected spec.lifecycle[].filter instead of this field
                  fieldPath: .filter
                - rule: "!has(self.policies)"
                  message: expected spec.policy instead of this field
                  fieldPath: .policies
                - rule: "!has(self.bucketPolicy)"
                  message: expected spec.policy instead of this field
                  fieldPath: .bucketPolicy
                - rule: "!has(self.objectLockEnabled)"
                  message: expected spec.objectLock instead of this field
                  fieldPath: .objectLockEnabled
                - rule: "!has(self.versioned)"
                  message: expected spec.versioning instead of this field
                  fieldPath: .versioned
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
                bucketName:
                  type: string
                  maxLength: 63
                endpoint:
                  type: string
                  maxLength: 300
                  description: S3 endpoint of the cluster.
                remote:
                  type: object
                  properties:
                    target:
                      type: string
                      maxLength: 1024
                      description: What the bucket is linked to, as `REMOTE/BUCKET/PREFIX`.
                    state:
                      type: string
                      maxLength: 32
                      description: "`Synced`, `Syncing`, `Importing`, `Diverged`, `Degraded`, `Stuck`, `Unavailable`, `Denied`, `Suspended` or `Unlinking`."
                    reason:
                      type: string
                      maxLength: 1024
                      description: What is wrong, if anything.
                    pendingObjects:
                      type: integer
                      minimum: 0
                      format: int64
                      description: Objects that have not reached the remote.
                    pendingDeletes:
                      type: integer
                      minimum: 0
                      format: int64
                      description: Deletes that have not reached the remote.
                    pendingBytes:
                      type: integer
                      minimum: 0
                      format: int64
                      description: Size of the pending objects.
                    syncedThrough:
                      type: string
                      maxLength: 40
                      format: date-time
                      description: "The recovery point: all earlier writes have reached the remote."
                    lastVerification:
                      type: string
                      maxLength: 40
                      format: date-time
                      description: End of the last complete comparison with the remote.
                    differentKeys:
                      type: integer
                      minimum: 0
                      format: int64
                      description: Differences that the last verification or held import found.
                    unreadableKeys:
                      type: integer
                      minimum: 0
                      format: int64
                      description: Keys that cannot be read from the remote.
                    lastUpdateTime:
                      type: string
                      maxLength: 40
                      format: date-time
                      description: When these values last changed.
                  description: The link that this resource manages.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - target
                    - state
                    - pendingObjects
                    - pendingDeletes
                    - pendingBytes
                    - lastUpdateTime
                pendingPrincipals:
                  type: array
                  items:
                    type: string
                    maxLength: 256
                  maxItems: 100
                  description: ARNs of the OpenLakeUsers that `policy` names and that do not exist yet.
                deniedUsers:
                  type: array
                  items:
                    type: string
                    maxLength: 256
                  description: ARNs of the OpenLakeUsers that a `Deny` of `policy` names and that have existed, which rules out a misspelling.
                settings:
                  type: object
                  additionalProperties:
                    type: string
                    maxLength: 64
                  description: Hash of the desired and the stored value of each setting, used to detect drift and to revert the setting.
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
---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakeclusters.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
    openlake.dev/protected: "true"
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: openlake.dev
  scope: Namespaced
  names:
    kind: OpenLakeCluster
    plural: openlakeclusters
    singular: openlakecluster
    listKind: OpenLakeClusterList
    shortNames:
      - olc
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Phase
          type: string
          jsonPath: .status.phase
          description: Overall state of the cluster.
        - name: Ready
          type: string
          jsonPath: .status.membersReady
          description: Serving members / all members.
        - name: Sets
          type: string
          jsonPath: .status.setsHealthy
          description: Healthy erasure sets / all erasure sets.
        - name: Healing
          type: string
          jsonPath: .status.healing
          description: Drives that are healing, and objects left.
        - name: Writable
          type: boolean
          jsonPath: .status.writable
          description: Whether every erasure set has write quorum.
        - name: Version
          type: string
          jsonPath: .status.version.current
          description: Release that the nodes report.
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Rebalance
          type: string
          jsonPath: .status.rebalance.state
          priority: 1
          description: State of the rebalance.
        - name: Pools
          type: string
          jsonPath: .status.poolNames
          priority: 1
          description: Names of the pools.
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
          description: Message of condition Ready.
      schema:
        openAPIV3Schema:
          type: object
          description: An S3-compatible, erasure-coded object store on the drives of a set of nodes.
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
              properties:
                name:
                  type: string
                  pattern: ^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$
                  maxLength: 40
            spec:
              type: object
              properties:
                version:
                  type: string
                  pattern: ^[0-9]{1,4}\.[0-9]{1,4}\.[0-9]{1,4}(-[a-z0-9.]{1,32})?$
                  maxLength: 48
                  description: Release of the storage nodes, used as the tag of the node image. Changing it starts a rolling upgrade.
                image:
                  type: object
                  properties:
                    repository:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9._/:]{0,253}[a-z0-9])?$
                      maxLength: 255
                      default: your-registry.invalid/openlake/node
                      description: Repository of the node image. A default under `.invalid` is a placeholder, which `push.sh` of a release replaces.
                    digest:
                      type: string
                      pattern: ^sha256:[0-9a-f]{64}$
                      maxLength: 71
                      description: Image digest. If set, it selects the image instead of the tag in `version`.
                    pullPolicy:
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                      default: IfNotPresent
                      description: "Image pull policy: `Always`, `IfNotPresent` or `Never`."
                    pullSecrets:
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                      maxItems: 8
                      description: Names of image pull Secrets, for a private registry.
                  default:
                    repository: your-registry.invalid/openlake/node
                    pullPolicy: IfNotPresent
                  x-kubernetes-preserve-unknown-fields: true
                paused:
                  type: boolean
                  default: false
                  description: "Pauses reconciliation: the operator updates only the status."
                region:
                  type: string
                  pattern: ^[a-z0-9][-a-z0-9]{0,62}$
                  maxLength: 63
                  default: us-east-1
                  description: S3 region that the cluster reports to clients. Immutable.
                adopt:
                  type: string
                  pattern: ^[0-9a-f]{32}$
                  maxLength: 32
                  description: ID of an existing cluster (`status.clusterId`) whose drives this resource adopts, with their data.
                pools:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z]([-a-z0-9]{0,18}[a-z0-9])?$
                        maxLength: 20
                        description: Name of the pool, used in pod names. Immutable.
                      nodes:
                        type: object
                        properties:
                          count:
                            type: integer
                            minimum: 1
                            maximum: 256
                            description: Number of nodes in the pool. Immutable.
                          gpu:
                            type: string
                            enum:
                              - Require
                              - Ignore
                            default: Require
                            description: "`Require`: only nodes with a GPU are eligible. `Ignore`: GPUs are not considered."
                          rdma:
                            type: string
                            enum:
                              - Require
                              - Prefer
                              - Ignore
                            default: Prefer
                            description: "`Require`: only nodes with RDMA are eligible. `Prefer`: they are selected first. `Ignore`: RDMA is not considered."
                          selector:
                            type: object
                            properties:
                              matchLabels:
                                type: object
                                additionalProperties:
                                  type: string
                                  maxLength: 4096
                                maxProperties: 32
                              matchExpressions:
                                type: array
                                items:
                                  type: object
                                  properties:
                                    key:
                                      type: string
                                      minLength: 1
                                      maxLength: 316
                                    operator:
                                      type: string
                                      enum:
                                        - In
                                        - NotIn
                                        - Exists
                                        - DoesNotExist
                                    values:
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 63
                                      maxItems: 64
                                  x-kubernetes-preserve-unknown-fields: true
                                  required:
                                    - key
                                    - operator
                                maxItems: 16
                            description: Label selector for eligible nodes. Cannot be combined with `names`.
                            x-kubernetes-preserve-unknown-fields: true
                          names:
                            type: array
                            items:
                              type: string
                              pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                              maxLength: 253
                            minItems: 1
                            maxItems: 256
                            x-kubernetes-list-type: set
                            description: Explicit node names. Overrides `gpu` and `rdma`. Cannot be combined with `selector`.
                          resources:
                            type: array
                            items:
                              type: string
                              minLength: 1
                              maxLength: 316
                            maxItems: 8
                            description: Additional resources that an eligible node must have allocatable.
                          topologyKey:
                            type: string
                            minLength: 1
                            maxLength: 316
                            default: topology.kubernetes.io/zone
                            description: Node label that identifies the failure domain. The slots of an erasure set are spread across its values.
                        description: Node selection. Evaluated once; afterwards `status.members` determines the nodes of the pool.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - count
                        x-kubernetes-validations:
                          - rule: "!(has(self.names) && has(self.selector))"
                            message: expected names or a selector, not both
                          - rule: "!has(self.names) || size(self.names) == self.count"
                            message: expected as many names as count
                      drives:
                        type: object
                        properties:
                          directories:
                            type: object
                            properties:
                              parent:
                                type: string
                                pattern: ^(/[A-Za-z0-9][-._A-Za-z0-9]*)+$
                                maxLength: 256
                              names:
                                type: array
                                items:
                                  type: string
                                  pattern: ^[A-Za-z0-9][-._A-Za-z0-9]{0,62}$
                                  maxLength: 63
                                minItems: 1
                                maxItems: 64
                              mountCheck:
                                type: string
                                enum:
                                  - Strict
                                  - Directory
                                default: Strict
                                description: "`Strict`: each directory must be an XFS or ext4 mount point. `Directory`: any directory, for evaluation."
                            description: "Directory drives: each of `names` under `parent`. Cannot be combined with `devices`. The paths are immutable."
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - parent
                              - names
                          devices:
                            type: object
                            properties:
                              paths:
                                type: array
                                items:
                                  type: string
                                  pattern: ^/dev(/[A-Za-z0-9][-._:+A-Za-z0-9]*)+$
                                  maxLength: 256
                                minItems: 1
                                maxItems: 64
                            description: Raw block devices, listed in `paths`. Storage pods run privileged. Immutable.
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - paths
                          spares:
                            type: array
                            items:
                              type: string
                              pattern: ^([A-Za-z0-9][-._A-Za-z0-9]{0,62}|/dev(/[A-Za-z0-9][-._:+A-Za-z0-9]*)+)$
                              maxLength: 256
                            maxItems: 8
                            description: "Blank drives that replace a failed drive of their node: names under `directories.parent`, or device paths. Keep an entry once a spare has been used."
                          adoptBlank:
                            type: boolean
                            default: true
                            description: Whether a blank drive at the path of a lost one automatically replaces it and is healed. If false, it is rejected.
                        description: Drives of each node in the pool.
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                          - rule: has(self.directories) != has(self.devices)
                            message: expected exactly one of directories and devices
                          - rule: "!has(self.directories) || self.directories.names.all(n, self.directories.names.exists_one(x, x == n))"
                            message: expected unique names
                          - rule: "!has(self.devices) || self.devices.paths.all(n, self.devices.paths.exists_one(x, x == n))"
                            message: expected unique paths
                          - rule: "!has(self.spares) || self.spares.all(s, s.startsWith('/') == has(self.devices) && self.spares.exists_one(x, x == s) && !(has(self.devices) && s in self.devices.paths) && !(has(self.directories) && s in self.directories.names))"
                            message: expected spares of the same kind as the other drives, each listed once
                      erasure:
                        type: object
                        properties:
                          setSize:
                            type: integer
                            minimum: 2
                            maximum: 16
                            description: Number of data plus parity shards per erasure set. Must divide the number of drives in the pool.
                          parity:
                            type: integer
                            minimum: 1
                            maximum: 15
                            description: "Number of parity shards: how many shards an object can lose."
                          writeQuorum:
                            type: string
                            enum:
                              - Default
                              - Minimal
                            description: With `Minimal`, a write needs only one drive more than there are data shards, and a majority. Writes then tolerate more failures, but a new object may survive the loss of only one drive until it is healed. No effect below parity 4.
                        description: Erasure coding. Defaults to the lowest parity that keeps write quorum with one node down, or to 4 in sets of 12 or more drives on 16 or more nodes. Immutable.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - setSize
                          - parity
                      weight:
                        type: integer
                        minimum: 0
                        maximum: 1000000
                        default: 100
                        description: Placement weight of each of the pool's sets, relative to other pools. For a pool that is added later, it is scaled by the capacity of its sets. Immutable.
                      decommission:
                        type: boolean
                        description: Moves all objects to the other pools, then removes the pods of this pool. Cannot be unset once objects are moving.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - name
                      - nodes
                      - drives
                    x-kubernetes-validations:
                      - rule: "!has(self.erasure) || self.erasure.parity < self.erasure.setSize"
                        message: expected a parity below setSize
                      - rule: "!has(self.erasure) || (self.nodes.count * (has(self.drives.directories) ? size(self.drives.directories.names) : has(self.drives.devices) ? size(self.drives.devices.paths) : 0)) % self.erasure.setSize == 0"
                        message: expected a setSize that divides the drives of the pool (nodes.count x drives per node)
                      - rule: self.nodes.count == oldSelf.nodes.count
                        message: "expected no change: count is immutable"
                      - rule: has(self.drives.directories) == has(oldSelf.drives.directories) && (!has(self.drives.directories) || (self.drives.directories.parent == oldSelf.drives.directories.parent && self.drives.directories.names == oldSelf.drives.directories.names)) && (!has(self.drives.devices) || self.drives.devices.paths == oldSelf.drives.devices.paths)
                        message: "expected no change: drives are immutable"
                      - rule: has(self.erasure) == has(oldSelf.erasure) && (!has(self.erasure) || (self.erasure.setSize == oldSelf.erasure.setSize && self.erasure.parity == oldSelf.erasure.parity && has(self.erasure.writeQuorum) == has(oldSelf.erasure.writeQuorum) && (!has(self.erasure.writeQuorum) || self.erasure.writeQuorum == oldSelf.erasure.writeQuorum)))
                        message: "expected no change: erasure is immutable"
                      - rule: self.weight == oldSelf.weight
                        message: "expected no change: weight is immutable"
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: 1 to 16 pools of nodes with identical drives. Append a pool to expand the cluster. Remove one only after it is decommissioned.
                  x-kubernetes-validations:
                    - rule: self.map(p, p.nodes.count).sum() <= 256
                      message: expected at most 256 nodes in all pools together
                    - rule: self.exists(p, !(has(p.decommission) && p.decommission))
                      message: expected at least one pool without decommission
                rebalance:
                  type: object
                  properties:
                    paused:
                      type: boolean
                      description: Stops moving objects between pools. The move resumes where it stopped.
                    ratePerSecond:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      description: Maximum bytes that the entire cluster moves per second, at least 1Mi. If unset, only client latency limits the rate.
                  description: Controls how objects move when a pool is added or decommissioned. Restarts no pod.
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.ratePerSecond) || [quantity(self.ratePerSecond.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i'))].all(rate, rate.compareTo(quantity('1Mi')) >= 0 && rate.compareTo(quantity('1Ti')) <= 0)"
                      message: expected a ratePerSecond from 1Mi to 1024Gi
                writeOff:
                  type: object
                  properties:
                    sets:
                      type: array
                      items:
                        type: integer
                        minimum: 0
                        maximum: 65535
                      minItems: 1
                      maxItems: 4096
                      description: IDs of the sets.
                    confirmation:
                      type: string
                      pattern: ^[0-9a-f]{16}$
                      maxLength: 16
                      description: Printed by `openlake write-off`. Valid only for these sets and the current layout.
                  description: Removes permanently lost erasure sets, with all their objects. Cannot be undone.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - sets
                    - confirmation
                transport:
                  type: object
                  properties:
                    rdma:
                      type: object
                      properties:
                        resource:
                          type: string
                          pattern: ^(None|Auto|[a-z0-9][-a-z0-9.]{0,126}/[A-Za-z0-9][-._A-Za-z0-9]{0,126})$
                          maxLength: 255
                          default: None
                          description: "Device plugin resource that pods request for RDMA, or `None`. `Auto`: the shared RDMA resources that all members of a pool advertised when they were selected."
                        resources:
                          type: array
                          items:
                            type: string
                            pattern: ^[a-z0-9][-a-z0-9.]{0,126}/[A-Za-z0-9][-._A-Za-z0-9]{0,126}$
                            maxLength: 255
                          minItems: 1
                          maxItems: 16
                          x-kubernetes-list-type: set
                          description: Several device plugin resources that pods request, such as one per rail. Cannot be combined with `resource`.
                        count:
                          type: integer
                          minimum: 1
                          maximum: 64
                          default: 1
                          description: Quantity of each resource that a pod requests.
                      default:
                        resource: None
                        count: 1
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                        - rule: "!has(self.resources) || self.resource == 'None'"
                          message: expected resource or resources, not both
                  default:
                    rdma:
                      resource: None
                      count: 1
                  x-kubernetes-preserve-unknown-fields: true
                io:
                  type: object
                  properties:
                    engine:
                      type: string
                      enum:
                        - Auto
                        - Uring
                        - Poll
                      default: Auto
                      description: "I/O engine: `Uring` (io_uring), `Poll` (epoll), or `Auto` (io_uring if it is available, otherwise epoll)."
                    cores:
                      default: Auto
                      description: "Data plane threads per node. `Auto`: two per drive, from 4 to 32, and at most one per CPU of the pod."
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: "type(self) == string ? self == 'Auto' : self >= 1 && self <= 256"
                          message: expected Auto or an integer from 1 to 256
                    numaAffinity:
                      type: boolean
                      description: Keeps each data plane thread on the NUMA node of its drives or of a NIC. Defaults to true.
                    memory:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      default: 8Gi
                      description: Memory budget of a node's data plane. At least 64Mi.
                    spareDelaySeconds:
                      type: integer
                      minimum: 0
                      maximum: 604800
                      description: How long a drive must be failed or missing before a spare drive replaces it. Defaults to 600.
                    cacheBytesPerDay:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      description: Bytes that cache buckets may write to each drive in a day, such as `4TB`, or `"0"` for no limit. Defaults to half of its capacity, and at least 500 GB.
                    discard:
                      type: string
                      enum:
                        - Auto
                        - Always
                        - Never
                      description: "Which drives discard (TRIM) their free space. `Auto`, the default: raw devices. `Always`: also directories, whose files then no longer reserve it. `Never`: none."
                    discardBytesPerSecond:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      description: Bytes that each drive may discard in a second. Defaults to `1Gi`; `"0"` means no limit.
                  default:
                    engine: Auto
                    cores: Auto
                    memory: 8Gi
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: quantity(self.memory.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i')).compareTo(quantity('64Mi')) >= 0
                      message: expected at least 64Mi of memory
                    - rule: "!has(self.cacheBytesPerDay) || quantity(self.cacheBytesPerDay.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i')).compareTo(quantity('8Pi')) < 0"
                      message: expected a cacheBytesPerDay below 8Pi
                    - rule: "!has(self.discardBytesPerSecond) || quantity(self.discardBytesPerSecond.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i')).compareTo(quantity('8Pi')) < 0"
                      message: expected a discardBytesPerSecond below 8Pi
                network:
                  type: object
                  properties:
                    host:
                      type: boolean
                      default: true
                      description: Whether pods use the host network. Must be true, because nodes listen on their host addresses.
                    s3Port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9000
                      description: Port of the S3 API.
                    peerPort:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9001
                      description: Port for traffic between nodes. Immutable.
                    adminPort:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9002
                      description: Port of the admin API, probes and metrics.
                    storageNetworks:
                      type: array
                      items:
                        type: string
                        pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|([0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4}(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                        maxLength: 43
                      minItems: 1
                      maxItems: 64
                      description: CIDR ranges of the storage network, such as `10.2.0.0/16`. Peers, OpenLake's clients and the Service `NAME-storage` use each node's address there instead of its InternalIP. A change restarts no pod.
                    rdma:
                      type: string
                      enum:
                        - Auto
                        - "Off"
                        - Required
                      default: Auto
                      description: "S3 over RDMA, to and from memory that clients register. `Auto`: enabled if libfabric is installed, as in the image. `Required`: a node does not start without an RDMA NIC, and does not fall back to TCP. `Off`: disabled."
                    rdmaDevices:
                      type: array
                      items:
                        type: string
                        pattern: ^[A-Za-z0-9][-A-Za-z0-9._]{0,62}$
                        maxLength: 63
                      minItems: 1
                      maxItems: 64
                      description: RDMA devices or network interfaces to use, such as `mlx5_0`. They share the load whatever their speed. Defaults to the fastest that reach the client or node.
                    rdmaClientNetworks:
                      type: array
                      items:
                        type: string
                        pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|([0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4}(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                        maxLength: 43
                      minItems: 1
                      maxItems: 64
                      description: CIDR ranges of the RDMA clients that nodes may connect to, such as `10.2.0.0/16`. Defaults to loopback addresses if `status.tlsDefault` is set, as for every new cluster, and otherwise to any address.
                    rdmaClientNetworksTrusted:
                      type: boolean
                      description: Whether clients of an HTTPS endpoint use RDMA by default from `rdmaClientNetworks`, which must be set. Their object data then crosses these networks unencrypted. Policies that require TLS still apply. Defaults to `false`.
                    rdmaTrafficClass:
                      type: integer
                      minimum: 0
                      maximum: 255
                      description: "RoCE traffic class that `openlake fabric check` expects as each host's default: four times the DSCP, plus the ECN bits, such as 106. It does not set the class."
                    receiveWindow:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      description: Maximum bytes in flight to a node from its peers, such as `16Mi`. Defaults to enough to saturate its link.
                    rdmaLinks:
                      type: string
                      enum:
                        - Auto
                        - "Off"
                        - Always
                      default: Auto
                      description: "Whether large messages between nodes use RDMA, which mTLS encrypts. `Auto`: if nodes have an RDMA device. `Always`: also without one. `Off`: never."
                    rdmaClientNetwork:
                      type: array
                      items:
                        type: string
                        maxLength: 1024
                      maxItems: 64
                      description: Not supported. Use spec.network.rdmaClientNetworks.
                  default:
                    host: true
                    s3Port: 9000
                    peerPort: 9001
                    adminPort: 9002
                    rdma: Auto
                    rdmaLinks: Auto
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: self.host
                      message: "expected true: nodes listen on their host addresses, which the pod network does not have"
                    - rule: self.s3Port != self.peerPort && self.s3Port != self.adminPort && self.peerPort != self.adminPort
                      message: expected three different ports
                    - rule: "!has(self.storageNetworks) || self.storageNetworks.all(entry, entry.contains(':') == self.storageNetworks[0].contains(':'))"
                      message: expected storageNetworks that are all IPv4 or all IPv6
                    - rule: "!has(self.rdmaClientNetworksTrusted) || !self.rdmaClientNetworksTrusted || has(self.rdmaClientNetworks)"
                      message: expected rdmaClientNetworks with the CIDR ranges to trust if rdmaClientNetworksTrusted is true
                    - rule: "!has(self.receiveWindow) || [quantity(self.receiveWindow.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i'))].all(window, window.compareTo(quantity('1M')) >= 0 && window.compareTo(quantity('1Ti')) <= 0)"
                      message: expected a receiveWindow from 1M to 1024Gi
                    - rule: self.peerPort == oldSelf.peerPort
                      message: "expected no change: peerPort is immutable, because a rolling restart would partition the nodes"
                    - rule: "!has(self.rdmaClientNetwork)"
                      message: expected spec.network.rdmaClientNetworks instead of this field
                      fieldPath: .rdmaClientNetwork
                tls:
                  type: object
                  properties:
                    peer:
                      type: object
                      properties:
                        mode:
                          type: string
                          enum:
                            - Auto
                            - Disabled
                            - Accept
                            - Require
                          default: Auto
                          description: "mTLS between nodes. `Disabled`: links are authenticated but not encrypted. `Accept`: encrypted if both ends support it. `Require`: always encrypted. `Auto`: `Require` if `status.tlsDefault` says so, as for every new cluster; otherwise `Disabled`. The operator applies a change in steps, without restarts."
                        secretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                          description: Secret with `tls.crt`, `tls.key` and `ca.crt` (cert-manager's format). All nodes present it. If unset, the operator issues a certificate, in the Secret NAME-nodes-tls.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                        caSecretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: ca.crt
                          description: Secret and key with the CA bundle to trust. Overrides the `ca.crt` of `secretRef`.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                        name:
                          type: string
                          pattern: ^([a-z0-9]|\{id\})(([-a-z0-9.]|\{id\})*([a-z0-9]|\{id\}))?$
                          maxLength: 253
                          description: DNS name that the certificate must be valid for. `{id}` expands to the ID of each node, and the certificate must then cover all nodes. Defaults to NAME-nodes.NAMESPACE.svc.
                        enabled:
                          type: boolean
                          description: Not supported. Use spec.tls.peer.mode.
                      default:
                        mode: Auto
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                        - rule: self.mode == 'Disabled' || has(self.secretRef) || !(has(self.caSecretRef) || has(self.name))
                          message: expected secretRef with the name of the certificate's Secret if caSecretRef or name is set
                        - rule: "!has(self.enabled)"
                          message: expected spec.tls.peer.mode instead of this field
                          fieldPath: .enabled
                    s3:
                      type: object
                      properties:
                        mode:
                          type: string
                          enum:
                            - Auto
                            - Disabled
                            - Accept
                            - Require
                          default: Auto
                          description: "TLS for S3 clients. `Accept`: HTTPS and HTTP on the same port. `Require`: HTTP is rejected, except for probes. `Auto`: `Require` if `status.tlsDefault` says so, as for every new cluster; otherwise `Accept` if `secretRef`, `issuerRef` or `status.s3Certificate` is set, and else `Disabled`. Changes are applied without restarts."
                        endpointScheme:
                          type: string
                          enum:
                            - Auto
                            - HTTPS
                          description: "Scheme of the endpoint in the status and in users' Secrets. `Auto`, the default: `https://` only if TLS is required. `HTTPS`: as soon as all nodes accept TLS. No effect while TLS is disabled."
                        secretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                          description: TLS Secret with `tls.crt` and `tls.key`. The certificate must cover the names that clients connect to. If unset, the operator or `issuerRef` issues a certificate, in the Secret NAME-s3-tls.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                        issuerRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                            kind:
                              type: string
                              minLength: 1
                              maxLength: 63
                              default: Issuer
                            group:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: cert-manager.io
                          description: "cert-manager issuer: `name`, `kind` (`Issuer` or `ClusterIssuer`) and `group`. Defaults to a CA for this cluster."
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                        enabled:
                          type: boolean
                          description: Not supported. Use spec.tls.s3.mode.
                      default:
                        mode: Auto
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                        - rule: "!(has(self.secretRef) && has(self.issuerRef))"
                          message: expected secretRef or issuerRef, not both
                        - rule: "!has(self.enabled)"
                          message: expected spec.tls.s3.mode instead of this field
                          fieldPath: .enabled
                    mode:
                      type: string
                      maxLength: 1024
                      description: Not supported. Use spec.tls.s3.mode or spec.tls.peer.mode.
                    enabled:
                      type: boolean
                      description: Not supported. Use spec.tls.s3.mode or spec.tls.peer.mode.
                  default:
                    peer:
                      mode: Auto
                    s3:
                      mode: Auto
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.mode)"
                      message: expected spec.tls.s3.mode or spec.tls.peer.mode instead of this field
                      fieldPath: .mode
                    - rule: "!has(self.enabled)"
                      message: expected spec.tls.s3.mode or spec.tls.peer.mode instead of this field
                      fieldPath: .enabled
                credentials:
                  type: object
                  properties:
                    root:
                      type: array
                      items:
                        type: object
                        properties:
                          secretRef:
                            type: object
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 253
                              accessKeyKey:
                                type: string
                                minLength: 1
                                maxLength: 253
                                default: accessKey
                              secretKeyKey:
                                type: string
                                minLength: 1
                                maxLength: 253
                                default: secretKey
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - name
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - secretRef
                      minItems: 1
                      maxItems: 2
                      description: One or two Secrets with root credentials. Both are valid, which allows rotation. If unset, one is generated.
                  default: {}
                  x-kubernetes-preserve-unknown-fields: true
                allowedNamespaces:
                  type: object
                  properties:
                    from:
                      type: string
                      enum:
                        - Same
                        - All
                        - Selector
                      default: Same
                      description: "Namespaces that may create buckets and users in this cluster: `Same` (its own), `All`, or `Selector`."
                    selector:
                      type: object
                      properties:
                        matchLabels:
                          nullable: true
                          type: object
                          additionalProperties:
                            nullable: true
                            type: string
                            maxLength: 4096
                          maxProperties: 32
                        matchExpressions:
                          type: array
                          items:
                            type: object
                            properties:
                              key:
                                type: string
                                minLength: 1
                                maxLength: 316
                              operator:
                                type: string
                                enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                              values:
                                type: array
                                items:
                                  type: string
                                  maxLength: 63
                                maxItems: 64
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - key
                              - operator
                          nullable: true
                          maxItems: 16
                      x-kubernetes-preserve-unknown-fields: true
                      description: "Label selector for namespaces. Used with `from: Selector`."
                    complianceLock:
                      type: string
                      enum:
                        - Allow
                        - Deny
                      nullable: true
                      description: Whether other namespaces may use Object Lock in COMPLIANCE mode, which no administrator can override. Defaults to `Allow`. `Deny` does not remove a default retention that a bucket already has.
                  x-kubernetes-preserve-unknown-fields: true
                  default:
                    from: Same
                rateLimits:
                  type: array
                  items:
                    type: object
                    properties:
                      kind:
                        type: string
                        enum:
                          - User
                          - Role
                          - Bucket
                        description: "`User`, `Role` or `Bucket`."
                      name:
                        type: string
                        pattern: ^[-A-Za-z0-9_+=,.@]{1,64}$
                        maxLength: 64
                        description: Name in the cluster, as the console shows it. The user of an OpenLakeUser is named `NAMESPACE.NAME`.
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
                    required:
                      - kind
                      - name
                  maxItems: 256
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - kind
                    - name
                  description: Rate limits of users, roles and buckets of any namespace, which no tenant can lift. Removing an entry lifts its limit.
                encryption:
                  type: object
                  properties:
                    masterKey:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9.]{0,30}[a-z0-9])?$
                      maxLength: 32
                      description: "ID of the master key for new objects. Changing it rotates the key: the operator generates the key if it does not exist, and nodes use it once all of them have it. If unset, the current key stays in use."
                    kms:
                      type: object
                      properties:
                        address:
                          type: string
                          pattern: ^https?://[^ /@?#]+(/[^ ?#]*)?$
                          maxLength: 1024
                          description: URL of the Vault server that provides keys for SSE-KMS.
                        mount:
                          type: string
                          pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                          maxLength: 256
                          description: Mount path of the transit secrets engine. Defaults to `transit`.
                        key:
                          type: string
                          pattern: ^[A-Za-z0-9_.-]{1,128}$
                          maxLength: 128
                          description: Default transit key, used if neither the request nor the bucket specifies one.
                        tokenSecretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: token
                          description: Secret with a Vault token that may use the keys. Nodes renew it. Takes precedence over `kubernetesAuth`.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                        kubernetesAuth:
                          type: object
                          properties:
                            role:
                              type: string
                              minLength: 1
                              maxLength: 256
                              description: Role of Vault's Kubernetes auth method that nodes log in with.
                            mount:
                              type: string
                              pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                              maxLength: 256
                              description: Mount path of the auth method. Defaults to `kubernetes`.
                            audience:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: vault
                              description: Audience of the ServiceAccount token that nodes log in with. Setting or changing it restarts the pods.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - role
                        caSecretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: ca.crt
                          description: Secret with the CA bundle of the Vault server, if it uses a private CA.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                      x-kubernetes-preserve-unknown-fields: true
                      required:
                        - address
                  default: {}
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.kms) || has(self.kms.tokenSecretRef) || has(self.kms.kubernetesAuth)"
                      message: expected kms with tokenSecretRef or kubernetesAuth, which nodes use to authenticate to Vault
                remotes:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                        maxLength: 63
                        description: Name by which links refer to the remote.
                      provider:
                        type: string
                        enum:
                          - AWS
                          - GCS
                          - R2
                          - Other
                        default: Other
                        description: "`AWS`, `GCS` (with HMAC keys), `R2`, or `Other` for any S3-compatible service."
                      endpoint:
                        type: string
                        pattern: ^https?://([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?/?$
                        maxLength: 280
                        description: URL of the service. Optional for `AWS` and `GCS`.
                      region:
                        type: string
                        pattern: ^[A-Za-z0-9][-_A-Za-z0-9]{0,62}$
                        maxLength: 63
                        description: Region that requests are signed for. Defaults to `auto` for `GCS` and `R2`, otherwise to `us-east-1`.
                      addressing:
                        type: string
                        enum:
                          - Path
                          - VirtualHosted
                        description: "`Path` or `VirtualHosted`, which puts the bucket into the host name. Defaults to `VirtualHosted` only for the endpoints of `AWS`."
                      signature:
                        type: string
                        enum:
                          - Query
                          - Header
                        description: "Where requests carry their signatures: `Query` or `Header`. Defaults to `Query`, except for POSTs to `GCS`."
                      requesterPays:
                        type: boolean
                        description: If `true`, requests accept the charges of Requester Pays buckets. `GCS` needs the billing project in `headers`, as `x-goog-user-project`.
                      headers:
                        type: object
                        additionalProperties:
                          type: string
                          pattern: ^[!-~]+( [!-~]+)*$
                          maxLength: 2048
                        maxProperties: 16
                        description: Extra request headers, whose names begin with `x-`. Those that describe a new object, such as `x-amz-storage-class`, are sent only with PutObject and CreateMultipartUpload. Headers of signatures, checksums, copies, user metadata and SSE-C make the remote unusable.
                      maxParts:
                        type: integer
                        minimum: 1
                        maximum: 10000
                        description: Maximum number of parts of a multipart upload. Defaults to 10000.
                      etags:
                        type: string
                        enum:
                          - MD5
                          - Opaque
                        description: "`Opaque` if the service has ETags that look like MD5s, but are not. Downloads are then not checked against them. Defaults to `MD5`."
                      proxy:
                        type: object
                        properties:
                          url:
                            type: string
                            pattern: ^http://([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?/?$
                            maxLength: 280
                            description: URL of an HTTP proxy for all requests to the service and to STS.
                          secretRef:
                            type: object
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 253
                            description: Secret with `username` and `password` for the proxy's Basic authentication.
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - name
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - url
                      credentials:
                        type: object
                        properties:
                          secretRef:
                            type: object
                            properties:
                              name:
                                type: string
                                minLength: 1
                                maxLength: 253
                            description: Secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and, optionally, `AWS_SESSION_TOKEN`.
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - name
                          webIdentity:
                            type: object
                            properties:
                              roleArn:
                                type: string
                                pattern: ^arn:[!-~]+$
                                maxLength: 2048
                                description: Role that nodes assume with AssumeRoleWithWebIdentity.
                              stsEndpoint:
                                type: string
                                pattern: ^https?://([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?/?$
                                maxLength: 280
                                description: URL of the STS service that issues the role's credentials.
                              audience:
                                type: string
                                minLength: 1
                                maxLength: 253
                                default: sts.amazonaws.com
                                description: Audience of the nodes' projected ServiceAccount token. Adding or removing an audience restarts the pods.
                              tokenFile:
                                type: string
                                pattern: ^/
                                maxLength: 4096
                                description: File with an OIDC token that nodes use instead of a projected one. Required for a local cluster.
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - roleArn
                              - stsEndpoint
                          anonymous:
                            type: boolean
                            description: If `true`, requests are not signed, as for a public dataset.
                        x-kubernetes-preserve-unknown-fields: true
                      caSecretRef:
                        type: object
                        properties:
                          name:
                            type: string
                            minLength: 1
                            maxLength: 253
                          key:
                            type: string
                            minLength: 1
                            maxLength: 253
                            default: ca.crt
                        description: Secret with the CA bundle of the service and of STS, if they use a private CA.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - name
                      timeoutSeconds:
                        type: integer
                        minimum: 1
                        maximum: 600
                        description: Timeout for a request that makes no progress. Defaults to 30.
                      maxRequests:
                        type: integer
                        minimum: 1
                        maximum: 4096
                        description: Maximum number of concurrent uploads of a link, or downloads of a `warm`. Defaults to 256.
                      allow:
                        type: array
                        items:
                          type: object
                          properties:
                            namespace:
                              type: string
                              pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                              maxLength: 63
                              description: Namespace whose buckets may be linked.
                            bucket:
                              type: string
                              pattern: ^[A-Za-z0-9][-._A-Za-z0-9]{1,253}[A-Za-z0-9]$
                              maxLength: 255
                              description: Bucket at the remote.
                            prefix:
                              type: string
                              nullable: true
                              maxLength: 1024
                              description: Folder that a link must be in.
                            allKeys:
                              type: boolean
                              description: If `true`, allows links to any part of the bucket. A new rule needs this or `prefix`.
                            modes:
                              type: array
                              items:
                                type: string
                                enum:
                                  - Backup
                                  - ReadOnly
                                  - WriteBack
                              nullable: true
                              minItems: 1
                              maxItems: 3
                              description: Allowed modes of a link. Defaults to all three, but removing the field from a rule allows no further mode. Without `WriteBack`, a link deletes only the remote objects that it uploaded.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - namespace
                            - bucket
                        maxItems: 1024
                        description: What the buckets of namespaces, including the cluster's own, may be linked to. Removing a rule suspends its links.
                      prefix:
                        type: string
                        maxLength: 1024
                        description: Not supported. Use spec.remotes[].allow[].prefix.
                      mode:
                        type: string
                        maxLength: 1024
                        description: Not supported. Use spec.remotes[].allow[].modes.
                      modes:
                        type: array
                        items:
                          type: string
                          maxLength: 1024
                        maxItems: 64
                        description: Not supported. Use spec.remotes[].allow[].modes.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - name
                      - credentials
                    x-kubernetes-validations:
                      - rule: has(self.endpoint) || self.provider in ['AWS', 'GCS']
                        message: expected an endpoint, which only the providers AWS and GCS can omit
                      - rule: "[has(self.credentials.secretRef), has(self.credentials.webIdentity), has(self.credentials.anonymous) && self.credentials.anonymous].exists_one(way, way)"
                        message: "expected credentials with either secretRef, webIdentity or anonymous: true"
                      - rule: "!has(self.prefix)"
                        message: expected spec.remotes[].allow[].prefix instead of this field
                        fieldPath: .prefix
                      - rule: "!has(self.mode)"
                        message: expected spec.remotes[].allow[].modes instead of this field
                        fieldPath: .mode
                      - rule: "!has(self.modes)"
                        message: expected spec.remotes[].allow[].modes instead of this field
                        fieldPath: .modes
                  maxItems: 64
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: S3 services that buckets can be linked to. Changes take effect without a restart, except those of a token audience.
                service:
                  type: object
                  properties:
                    type:
                      type: string
                      enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                      default: ClusterIP
                      description: "Type of the Service for S3 clients: `ClusterIP`, `NodePort` or `LoadBalancer`."
                    internalTrafficPolicy:
                      type: string
                      enum:
                        - Local
                        - Cluster
                      default: Cluster
                      description: "`Cluster`: clients prefer the storage node on their own host (Kubernetes 1.34 or newer) and fall back to any other. `Local`: clients use only the node on their own host, and have no endpoint while it restarts."
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      maxProperties: 32
                      description: Annotations of the Service for S3 clients.
                    loadBalancerClass:
                      type: string
                      minLength: 1
                      maxLength: 253
                      description: Load balancer class of the Service for S3 clients.
                    domains:
                      type: array
                      items:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                        maxLength: 253
                      maxItems: 16
                      description: Domains for virtual-hosted-style requests, such as `BUCKET.s3.example.com`. If unset, only path-style works.
                    maxConnections:
                      type: integer
                      minimum: 16
                      maximum: 1000000
                      description: Maximum number of client connections of each node. An idle one takes about 25 KiB of `io.memory`. Defaults to one for each 256 KiB of `io.memory`, from 4,096 to 32,768.
                    accessLog:
                      type: string
                      enum:
                        - "Off"
                        - Changes
                        - All
                      default: "Off"
                      description: "Which S3 requests are logged as JSON to the output of the pod that served them: `Off`, `All`, or `Changes` (changes of buckets, bucket settings, users and access keys)."
                    accessLogBucket:
                      type: string
                      pattern: ^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[!-~]{0,512})?$
                      maxLength: 576
                      description: "Bucket that also receives the access log: `BUCKET` or `BUCKET/PREFIX`. If unset, the log is not delivered."
                    logDeliverySeconds:
                      type: integer
                      minimum: 1
                      maximum: 86400
                      description: Interval at which nodes deliver buffered log records to buckets, including server access logs. Defaults to 60.
                    bucketMetrics:
                      type: boolean
                      description: Whether metrics name buckets instead of giving each a pseudonym. Anyone who can reach the admin port can read them. Defaults to `false`. A change restarts no pod.
                    userMetrics:
                      type: boolean
                      description: Whether the metrics of each node name its 20 busiest users and roles. Anyone who can reach the admin port can read them. Defaults to `false`. A change restarts no pod.
                    websiteDomains:
                      type: array
                      items:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                        maxLength: 253
                      maxItems: 16
                      description: Domains for static website hosting, such as `http://BUCKET.web.example.com:9000/`. If unset, it is disabled.
                  default:
                    type: ClusterIP
                    internalTrafficPolicy: Cluster
                    accessLog: "Off"
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.domains) || !has(self.websiteDomains) || !self.websiteDomains.exists(n, n in self.domains)"
                      message: "expected websiteDomains that are not in domains: a name is either an S3 endpoint or a website endpoint"
                console:
                  type: object
                  properties:
                    enabled:
                      type: boolean
                      default: true
                      description: Whether nodes serve the web console.
                    port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      description: Port of the console on the nodes and its Service. Defaults to `network.s3Port` + 80.
                    url:
                      type: string
                      pattern: ^https?://([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\[[0-9a-f:]+\])(:[1-9][0-9]{0,4})?$
                      maxLength: 267
                      description: Public URL of the console behind a proxy. Defaults to that of `ingress.host`.
                    s3Url:
                      type: string
                      pattern: ^https?://([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\[[0-9a-f:]+\])(:[1-9][0-9]{0,4})?$
                      maxLength: 267
                      description: URL at which browsers reach the S3 API. Defaults to that of `ingress.s3Host`.
                    service:
                      type: object
                      properties:
                        type:
                          type: string
                          enum:
                            - ClusterIP
                            - NodePort
                            - LoadBalancer
                          default: ClusterIP
                          description: "Type of the Service `NAME-console`: `ClusterIP`, `NodePort` (set `s3Url` too) or `LoadBalancer`."
                        annotations:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          maxProperties: 32
                          description: Annotations of the console's Service.
                      default:
                        type: ClusterIP
                      x-kubernetes-preserve-unknown-fields: true
                    ingress:
                      type: object
                      properties:
                        className:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 253
                          description: IngressClass of the Ingress. If unset, the default class applies.
                        host:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 253
                          description: Host name of the console. If `ingress` is set, the operator creates the Ingress `NAME-console`.
                        s3Host:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 253
                          description: Host name that the Ingress routes to the S3 API, which browsers call directly. Required without `s3Url`.
                        tlsSecretName:
                          type: string
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          maxLength: 253
                          description: Secret with a certificate for both host names. If set, their URLs use `https`.
                        annotations:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          maxProperties: 32
                          description: Annotations of the Ingress.
                      x-kubernetes-preserve-unknown-fields: true
                      required:
                        - host
                    oidc:
                      type: object
                      properties:
                        issuer:
                          type: string
                          pattern: ^https://[^ /@?#]+(/[^ ?#]*)?$
                          maxLength: 255
                          description: URL of the OpenID Connect provider that users sign in with. It must also be an IAM OIDC provider of the cluster.
                        clientId:
                          type: string
                          pattern: ^[!-~]+$
                          maxLength: 255
                          description: Client ID of the console at the provider.
                        roles:
                          type: array
                          items:
                            type: string
                            pattern: ^[!-~]+$
                            maxLength: 2048
                          minItems: 1
                          maxItems: 16
                          description: Names or ARNs of IAM roles. A user gets the first role that their token can assume.
                        scopes:
                          type: array
                          items:
                            type: string
                            pattern: ^[!-~]+$
                            maxLength: 128
                          minItems: 1
                          maxItems: 16
                          description: Scopes in addition to `openid`. Defaults to `profile` and `email`.
                        name:
                          type: string
                          minLength: 1
                          maxLength: 64
                          description: Name of the provider on the sign-in page.
                        clientSecretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                            key:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: clientSecret
                          description: Secret with the client secret. If unset, the console is a public client.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - name
                      x-kubernetes-preserve-unknown-fields: true
                      required:
                        - issuer
                        - clientId
                        - roles
                  default:
                    enabled: true
                    service:
                      type: ClusterIP
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.ingress) || has(self.ingress.s3Host) || has(self.s3Url)"
                      message: expected ingress.s3Host or s3Url, because browsers call the S3 API directly
                    - rule: "!has(self.ingress) || !has(self.ingress.s3Host) || self.ingress.host != self.ingress.s3Host"
                      message: "expected an s3Host other than host: an object could run scripts in the origin of the console"
                    - rule: (!has(self.url) || !has(self.s3Url) || self.url != self.s3Url) && (!has(self.ingress) || ((!has(self.s3Url) || !self.s3Url.endsWith('/' + self.ingress.host)) && (!has(self.url) || !has(self.ingress.s3Host) || !self.url.endsWith('/' + self.ingress.s3Host))))
                      message: "expected different URLs for the console and for S3: an object could run scripts in the origin of the console"
                pod:
                  type: object
                  properties:
                    resources:
                      type: object
                      properties:
                        requests:
                          type: object
                          additionalProperties:
                            anyOf:
                              - type: integer
                              - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 32
                          maxProperties: 16
                        limits:
                          type: object
                          additionalProperties:
                            anyOf:
                              - type: integer
                              - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 32
                          maxProperties: 16
                      description: "Resource requests and limits. Default requests: 1 CPU, and the memory that `io.memory` requires."
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      type: array
                      items:
                        type: object
                        properties:
                          key:
                            type: string
                            maxLength: 316
                          operator:
                            type: string
                            enum:
                              - Exists
                              - Equal
                          value:
                            type: string
                            maxLength: 63
                          effect:
                            type: string
                            enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                          tolerationSeconds:
                            type: integer
                            minimum: 0
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 32
                      description: Tolerations in addition to the built-in ones for the taints of GPU nodes. They must not cover the taints of a drain.
                    priorityClassName:
                      type: string
                      maxLength: 253
                      description: PriorityClass of storage and guard pods. Defaults to the class from the operator's chart, above ordinary jobs.
                    seccompProfile:
                      type: string
                      enum:
                        - Unconfined
                        - RuntimeDefault
                        - Localhost
                      description: "Seccomp profile type. Defaults to `RuntimeDefault` with `io.engine: Poll`, otherwise to `Unconfined`, because the default profiles of container runtimes block io_uring."
                    localhostProfile:
                      type: string
                      pattern: ^[A-Za-z0-9][-._A-Za-z0-9]*(/[A-Za-z0-9][-._A-Za-z0-9]*)*$
                      maxLength: 256
                      description: Path of the `Localhost` profile in the kubelet's seccomp directory. Defaults to `openlake/node.json`, which the operator's chart can install.
                    seLinuxOptions:
                      type: object
                      properties:
                        user:
                          type: string
                          minLength: 1
                          maxLength: 128
                        role:
                          type: string
                          minLength: 1
                          maxLength: 128
                        type:
                          type: string
                          minLength: 1
                          maxLength: 128
                        level:
                          type: string
                          minLength: 1
                          maxLength: 128
                      description: SELinux context of the containers. If unset, the container runtime assigns one.
                      x-kubernetes-preserve-unknown-fields: true
                    runAsUser:
                      type: integer
                      minimum: 0
                      maximum: 2147483647
                      description: UID of the node. Defaults to root, which owns new filesystems.
                    serviceAccountName:
                      type: string
                      maxLength: 253
                      description: Existing ServiceAccount. If unset, one is created.
                    env:
                      type: array
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            pattern: ^[A-Za-z_][A-Za-z0-9_]{0,127}$
                            maxLength: 128
                          value:
                            type: string
                            maxLength: 4096
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - name
                          - value
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: Additional environment variables. `NODE_NAME` is reserved.
                    labels:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      maxProperties: 32
                      description: Additional labels of storage and guard pods.
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      maxProperties: 32
                      description: Additional annotations of storage pods.
                  default: {}
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-validations:
                    - rule: "!has(self.env) || self.env.all(e, e.name != 'NODE_NAME')"
                      message: expected a variable other than NODE_NAME, which is reserved
                    - rule: "!has(self.localhostProfile) || (has(self.seccompProfile) && self.seccompProfile == 'Localhost')"
                      message: expected localhostProfile only if seccompProfile is Localhost
                update:
                  type: object
                  properties:
                    type:
                      type: string
                      enum:
                        - Rolling
                        - OnApproval
                      default: Rolling
                      description: "`Rolling`: nodes restart automatically. `OnApproval`: each rollout waits for an annotation."
                    availability:
                      type: string
                      enum:
                        - Writable
                        - Readable
                        - KeepWritable
                        - KeepReadable
                      default: KeepWritable
                      description: "Quorum to keep during a restart: `Writable` or `Readable`. `KeepWritable` and `KeepReadable` are synonyms."
                    maxUnavailable:
                      description: Maximum number of nodes that restart at once, or a percentage of all nodes, rounded up. Nodes that are down for other reasons do not count. Nodes that share an erasure set never restart together. Defaults to `100%`.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: "type(self) == string ? self.matches('^(100|[1-9][0-9]?)%$') : self >= 1 && self <= 256"
                          message: expected an integer from 1 to 256, or a percentage from 1% to 100%
                    minReadySeconds:
                      type: integer
                      minimum: 0
                      maximum: 3600
                      default: 30
                      description: How long restarted nodes must have been ready before the next ones restart. Twice as long for the first node.
                    progressDeadlineSeconds:
                      type: integer
                      minimum: 10
                      maximum: 86400
                      default: 900
                      description: A change that makes no progress for this long is `Stalled`. A new cluster enters service without members that never started once no other member has become ready for this long.
                  default:
                    type: Rolling
                    availability: KeepWritable
                    minReadySeconds: 30
                    progressDeadlineSeconds: 900
                  x-kubernetes-preserve-unknown-fields: true
                disruption:
                  type: object
                  properties:
                    guard:
                      type: boolean
                      default: true
                      description: Blocks a node drain, with PodDisruptionBudgets, until every erasure set tolerates it.
                    keep:
                      type: string
                      enum:
                        - Writable
                        - Readable
                      default: Writable
                      description: "Quorum to keep during node drains: `Writable` (reads and writes) or `Readable` (reads only)."
                    maxUnavailableNodes:
                      type: integer
                      minimum: 1
                      maximum: 128
                      default: 1
                      description: Maximum number of nodes with shared erasure sets that may be drained at once. Capped at what the sets tolerate.
                    acknowledgedPlatforms:
                      type: array
                      items:
                        type: string
                        enum:
                          - GKE
                          - EKS
                          - EKSAutoMode
                          - AKS
                          - Karpenter
                          - CoreWeave
                          - Other
                          - Spot
                      maxItems: 8
                      description: "Platforms that can remove nodes regardless of the budgets, and for which you have taken precautions or accept the risk: `GKE`, `EKS`, `EKSAutoMode`, `AKS`, `Karpenter`, `CoreWeave`, `Other` (any other cloud, and Cluster API), `Spot`. Nodes of a platform that is not listed get no new members, and a cluster that has members there is `Stalled`."
                    guardPod:
                      type: object
                      properties:
                        resources:
                          type: object
                          properties:
                            requests:
                              type: object
                              additionalProperties:
                                anyOf:
                                  - type: integer
                                  - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 32
                              maxProperties: 16
                            limits:
                              type: object
                              additionalProperties:
                                anyOf:
                                  - type: integer
                                  - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 32
                              maxProperties: 16
                          description: "Requests and limits of guard pods. Defaults: 1m and 48Mi, limited to 100m and 96Mi."
                          x-kubernetes-preserve-unknown-fields: true
                        labels:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          maxProperties: 32
                          description: Labels of guard pods, in addition to `pod.labels`.
                        annotations:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 4096
                          maxProperties: 32
                          description: Annotations of guard pods. They can override those that keep autoscalers away.
                      x-kubernetes-preserve-unknown-fields: true
                  default:
                    guard: true
                    keep: Writable
                    maxUnavailableNodes: 1
                  x-kubernetes-preserve-unknown-fields: true
                replacement:
                  type: object
                  properties:
                    members:
                      type: array
                      items:
                        type: object
                        properties:
                          id:
                            type: integer
                            minimum: 0
                            maximum: 4294967295
                            description: ID of the member (`status.members[].id`).
                          incarnation:
                            type: integer
                            minimum: 1
                            maximum: 2147483647
                            description: "The next incarnation of the member: its current one plus 1. An entry at or below the current one has no effect."
                          nodeName:
                            type: string
                            pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                            maxLength: 253
                          allowZoneChange:
                            type: boolean
                            description: Accepts a node in another zone, which may reduce zone fault tolerance.
                          poweredOff:
                            type: boolean
                            description: Confirms that the old node is powered off and stays off. Required if too few members of a set are up to fence it.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - id
                          - incarnation
                          - nodeName
                      maxItems: 256
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - id
                      description: "Members to move to another node: `id`, `nodeName`, `incarnation` (the current one plus 1), and optionally `allowZoneChange` and `poweredOff`. Each entry takes effect once; removing it reverts nothing."
                    automatic:
                      type: object
                      properties:
                        afterSeconds:
                          type: integer
                          minimum: 10
                          maximum: 2592000
                          default: 1800
                          description: How long a node must be down before a spare replaces it. Counted only while the operator observes it.
                        maxUnavailableNodes:
                          type: integer
                          minimum: 1
                          maximum: 256
                          default: 2
                          description: Automatic replacement is suspended while more members than this are down or being backfilled after a replacement.
                        spareSelector:
                          type: object
                          properties:
                            matchLabels:
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 4096
                              maxProperties: 32
                            matchExpressions:
                              type: array
                              items:
                                type: object
                                properties:
                                  key:
                                    type: string
                                    minLength: 1
                                    maxLength: 316
                                  operator:
                                    type: string
                                    enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                  values:
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 63
                                    maxItems: 64
                                x-kubernetes-preserve-unknown-fields: true
                                required:
                                  - key
                                  - operator
                              maxItems: 16
                          description: Label selector that spares must match, in addition to the requirements of the pool. Required with `nodes.names`.
                          x-kubernetes-preserve-unknown-fields: true
                      description: Enables automatic replacement of nodes that are down or marked for removal. If unset, it is disabled.
                      x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-preserve-unknown-fields: true
                complianceLock:
                  type: string
                  maxLength: 1024
                  description: Not supported. Use spec.allowedNamespaces.complianceLock.
                rdmaClientNetworks:
                  type: array
                  items:
                    type: string
                    maxLength: 1024
                  maxItems: 64
                  description: Not supported. Use spec.network.rdmaClientNetworks.
              x-kubernetes-preserve-unknown-fields: true
              required:
                - version
                - pools
              x-kubernetes-validations:
                - rule: self.region == oldSelf.region
                  message: "expected no change: region is immutable"
                - rule: "!has(self.console.port) || !(self.console.port in [self.network.s3Port, self.network.peerPort, self.network.adminPort])"
                  message: expected a console.port other than the ports in network
                - rule: "!has(self.service.domains) || !self.service.domains.exists(d, (has(self.console.ingress) && (self.console.ingress.host == d || self.console.ingress.host.endsWith('.' + d))) || (has(self.console.url) && (self.console.url.endsWith('/' + d) || self.console.url.endsWith('.' + d))))"
                  message: expected a console host that is not in or below service.domains, where buckets have their hosts
                - rule: "!has(self.service.websiteDomains) || !self.service.websiteDomains.exists(d, (has(self.console.ingress) && (self.console.ingress.host == d || self.console.ingress.host.endsWith('.' + d))) || (has(self.console.url) && (self.console.url.endsWith('/' + d) || self.console.url.endsWith('.' + d))))"
                  message: expected a console host that is not in or below service.websiteDomains, where buckets have their hosts
                - rule: "!has(self.complianceLock)"
                  message: expected spec.allowedNamespaces.complianceLock instead of this field
                  fieldPath: .complianceLock
                - rule: "!has(self.rdmaClientNetworks)"
                  message: expected spec.network.rdmaClientNetworks instead of this field
                  fieldPath: .rdmaClientNetworks
            status:
              type: object
              properties:
                observedGeneration:
                  type: integer
                  default: -1
                phase:
                  type: string
                  enum:
                    - Pending
                    - Starting
                    - Ready
                    - Degraded
                    - Failed
                    - Stopped
                bootstrapped:
                  type: boolean
                  description: Whether the cluster has entered service. Never reverts to false.
                clusterId:
                  type: string
                  maxLength: 32
                layout:
                  type: object
                  properties:
                    epoch:
                      type: integer
                      minimum: 1
                      maximum: 4294967295
                    hash:
                      type: string
                      maxLength: 64
                    sets:
                      type: array
                      items:
                        type: object
                        properties:
                          id:
                            type: integer
                            minimum: 0
                            maximum: 65535
                          pool:
                            type: string
                            maxLength: 20
                          data:
                            type: integer
                            minimum: 1
                            maximum: 15
                          parity:
                            type: integer
                            minimum: 1
                            maximum: 15
                          writeQuorum:
                            type: integer
                            minimum: 2
                            maximum: 16
                            description: Unset if the set has the default write quorum.
                          weight:
                            type: integer
                            minimum: 0
                            maximum: 1000000
                          slots:
                            type: array
                            items:
                              type: string
                              pattern: ^[0-9]{1,10}/[0-9]{1,2}$
                              maxLength: 13
                            maxItems: 16
                            description: The slots, each as `MEMBER/DRIVE`. The format is compact because there may be thousands.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - id
                          - pool
                          - data
                          - parity
                          - weight
                          - slots
                      maxItems: 4096
                    pools:
                      type: array
                      items:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 20
                          setSize:
                            type: integer
                          parity:
                            type: integer
                          writeQuorum:
                            type: integer
                          readQuorum:
                            type: integer
                          writesLose:
                            type: object
                            properties:
                              drives:
                                type: integer
                              nodes:
                                type: integer
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - drives
                              - nodes
                          readsLose:
                            type: object
                            properties:
                              drives:
                                type: integer
                              nodes:
                                type: integer
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - drives
                              - nodes
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - name
                          - setSize
                          - parity
                          - writeQuorum
                          - readQuorum
                          - writesLose
                          - readsLose
                      maxItems: 16
                    writeOffs:
                      type: array
                      items:
                        type: object
                        properties:
                          epoch:
                            type: integer
                          sets:
                            type: array
                            items:
                              type: integer
                            maxItems: 4096
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - epoch
                          - sets
                      maxItems: 4096
                      description: The sets that were written off, with the epoch of each change.
                    placementEpoch:
                      type: integer
                      description: Epoch in which weights or moves last changed. Unset until the first move.
                    moves:
                      type: array
                      items:
                        type: object
                        properties:
                          epoch:
                            type: integer
                          weights:
                            type: array
                            items:
                              type: integer
                            maxItems: 4096
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - epoch
                          - weights
                      maxItems: 4
                      description: The unfinished moves, oldest first, each with the weights of all sets before it.
                    retiredSets:
                      type: array
                      items:
                        type: integer
                      maxItems: 65536
                      description: Sets whose decommission has begun.
                    nextNodeId:
                      type: integer
                      description: Lowest member ID that was never used. Unset until the pools first change.
                    retiredNodes:
                      type: array
                      items:
                        type: object
                        properties:
                          nodeName:
                            type: string
                            maxLength: 253
                          id:
                            type: integer
                          incarnation:
                            type: integer
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - nodeName
                          - id
                          - incarnation
                      maxItems: 256
                      description: The last nodes of decommissioned pools, newest first. Selectors skip them until they are labeled as wiped.
                    provisional:
                      type: boolean
                      description: Set while `spec.adopt` waits for the layout that the drives store.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - epoch
                    - hash
                    - sets
                    - pools
                members:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: integer
                        minimum: 0
                        maximum: 4294967295
                        description: Permanent ID of the member. Never reused.
                      pool:
                        type: string
                        maxLength: 20
                      nodeName:
                        type: string
                        maxLength: 253
                      address:
                        type: string
                        maxLength: 253
                      storageAddress:
                        type: string
                        maxLength: 64
                        description: Address on the storage network that the node last reported.
                      zone:
                        type: string
                        maxLength: 253
                      joining:
                        type: boolean
                        description: True until all drives of an added pool serve. Lets it format blank drives.
                      incarnation:
                        type: integer
                        minimum: 0
                        description: How often the member has moved to another node. Unset means 0.
                      previousNodes:
                        type: array
                        items:
                          type: object
                          properties:
                            nodeName:
                              type: string
                              maxLength: 253
                            incarnation:
                              type: integer
                              description: Incarnation of the member while it ran on this node.
                            replacedAt:
                              type: string
                              maxLength: 40
                            online:
                              type: boolean
                              description: Whether the node is Ready. It is fenced either way.
                          x-kubernetes-preserve-unknown-fields: true
                          required:
                            - nodeName
                            - incarnation
                            - replacedAt
                            - online
                        maxItems: 4
                        description: The last nodes that were replaced, newest first.
                      backfillPending:
                        type: boolean
                        description: True from a replacement until the new drives are fully redundant.
                      downSince:
                        type: string
                        maxLength: 40
                        description: Start of the delay before an automatic replacement.
                      claimedNode:
                        type: string
                        maxLength: 253
                        description: Node that the member is about to move to.
                      removalMark:
                        type: string
                        maxLength: 253
                        description: How the platform has marked the node for removal. Kept when the Node is deleted.
                      state:
                        type: string
                        enum:
                          - Joining
                          - Starting
                          - Serving
                          - CatchingUp
                          - Unreachable
                          - Maintenance
                          - Failed
                          - Removed
                      reason:
                        type: string
                        maxLength: 64
                      message:
                        type: string
                        maxLength: 512
                      podName:
                        type: string
                        maxLength: 253
                      revision:
                        type: string
                        maxLength: 64
                        description: Revision of the template that its pod was created from.
                      configHash:
                        type: string
                        maxLength: 64
                        description: Hash of the configuration that the node uses.
                      engine:
                        type: string
                        maxLength: 32
                      rdma:
                        type: string
                        maxLength: 256
                        description: Devices used for S3 over RDMA, such as `mlx5_0 (verbs)`, or why there are none.
                      healing:
                        type: object
                        properties:
                          drives:
                            type: integer
                          objectsDone:
                            type: integer
                            description: Objects healed since the node process started.
                          objectsLeft:
                            type: integer
                            description: Objects left to heal. Unset until the peers have been queried.
                          minutesLeft:
                            type: integer
                            description: Estimated time left at the current rate. Unset if unknown.
                        description: Healing progress of the member's drives, rounded to two significant digits.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - drives
                          - objectsDone
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - id
                      - pool
                      - nodeName
                      - address
                      - zone
                  maxItems: 256
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - id
                pools:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        maxLength: 20
                      state:
                        type: string
                        enum:
                          - Pending
                          - Joining
                          - Filling
                          - Active
                          - Decommissioning
                          - Decommissioned
                      message:
                        type: string
                        maxLength: 512
                        description: What the pool waits for.
                      usedBytes:
                        type: integer
                        description: Data in the pool without parity, rounded to 1 GB and two significant digits.
                      liveBytes:
                        type: integer
                        description: "`usedBytes` without what compaction frees, rounded in the same way."
                      recordBytes:
                        type: integer
                        description: The part of `liveBytes` that holds keys and metadata, rounded in the same way.
                      capacityBytes:
                        type: integer
                        description: Usable capacity, rounded to two significant digits.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - name
                      - state
                  maxItems: 16
                  description: The state of each pool of the spec.
                rebalance:
                  type: object
                  properties:
                    state:
                      type: string
                      maxLength: 64
                      description: "`Moving`, `Purging`, or the reason why the move waits."
                    message:
                      type: string
                      maxLength: 512
                    movedBytes:
                      type: integer
                    plannedBytes:
                      type: integer
                      description: Estimate of all bytes that move.
                    bytesPerSecond:
                      type: integer
                    secondsLeft:
                      type: integer
                      description: Estimated time left at the current rate. Unset if nothing moves.
                    stuck:
                      type: array
                      items:
                        type: object
                        properties:
                          bucket:
                            type: string
                            maxLength: 64
                          key:
                            type: string
                            maxLength: 1024
                          versionId:
                            type: string
                            maxLength: 32
                            description: Set for a noncurrent version.
                          uploadId:
                            type: string
                            maxLength: 32
                            description: Set for a multipart upload or a part.
                          kind:
                            type: string
                            maxLength: 16
                          reason:
                            type: string
                            maxLength: 512
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - bucket
                          - key
                          - kind
                          - reason
                      maxItems: 10
                      description: The first objects that cannot be moved.
                  description: Progress of the current move between pools. Absent if there is none.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - state
                    - movedBytes
                    - plannedBytes
                    - bytesPerSecond
                    - stuck
                poolNames:
                  type: string
                  maxLength: 400
                  description: Comma-separated pool names, for `kubectl get`.
                membersReady:
                  type: string
                  maxLength: 16
                  description: Serving members / all members.
                sets:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: integer
                      state:
                        type: string
                        enum:
                          - Healthy
                          - Degraded
                          - ReadOnly
                          - Offline
                          - Unknown
                      voting:
                        type: integer
                        description: Number of available slots, which count toward the read and write quorums.
                      reason:
                        type: string
                        maxLength: 512
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - id
                      - state
                      - voting
                  maxItems: 50
                  description: The first 50 erasure sets that are not Healthy.
                setCounts:
                  type: object
                  properties:
                    healthy:
                      type: integer
                    degraded:
                      type: integer
                    readOnly:
                      type: integer
                    offline:
                      type: integer
                    unknown:
                      type: integer
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - healthy
                    - degraded
                    - readOnly
                    - offline
                    - unknown
                candidates:
                  type: array
                  items:
                    type: object
                    properties:
                      nodeName:
                        type: string
                        maxLength: 253
                      pool:
                        type: string
                        maxLength: 20
                      reason:
                        type: string
                        maxLength: 1024
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - nodeName
                      - pool
                      - reason
                  maxItems: 50
                  description: "While too few nodes are eligible: the rejected nodes, each with the reason."
                links:
                  type: array
                  items:
                    type: object
                    properties:
                      bucket:
                        type: string
                        maxLength: 63
                      state:
                        type: string
                        maxLength: 32
                        description: The state of the link, or `Unknown` while its leader does not respond.
                      reason:
                        type: string
                        maxLength: 512
                        description: What is wrong, if anything. It names no keys.
                      lagSeconds:
                        type: integer
                        description: Age of the recovery point; 0 if nothing is pending.
                      lastVerification:
                        type: string
                        maxLength: 40
                        description: End of the last complete comparison with the remote.
                      lastUpdateTime:
                        type: string
                        maxLength: 40
                        description: When these values last changed.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - bucket
                      - state
                      - lagSeconds
                      - lastUpdateTime
                  maxItems: 100
                  description: The first 100 linked buckets, beginning with those that have a reason.
                unrestrictedRoles:
                  type: array
                  items:
                    type: string
                    maxLength: 64
                  maxItems: 100
                  description: The first 100 IAM roles whose trust policy admits an OpenID provider without a condition that identifies the caller.
                transfers:
                  type: object
                  properties:
                    periodSeconds:
                      type: integer
                      description: Length of the period, which ends at `lastUpdateTime`.
                    missingNodes:
                      type: integer
                      description: Members that are not counted, because they did not respond.
                    flows:
                      type: array
                      items:
                        type: object
                        properties:
                          flow:
                            type: string
                            maxLength: 64
                            description: "`client`, `delivery` (reads by RDMA) or `peer` (between nodes)."
                          bytes:
                            type: integer
                          paths:
                            type: array
                            items:
                              type: object
                              properties:
                                path:
                                  type: string
                                  maxLength: 64
                                bytes:
                                  type: integer
                                share:
                                  type: number
                                  description: Fraction of the flow's bytes, from 0 to 1.
                              x-kubernetes-preserve-unknown-fields: true
                              required:
                                - path
                                - bytes
                                - share
                            maxItems: 16
                            description: The paths that carried bytes, fastest first.
                          fallback:
                            type: object
                            properties:
                              reason:
                                type: string
                                maxLength: 64
                              bytes:
                                type: integer
                              share:
                                type: number
                                description: Fraction of the flow's bytes, from 0 to 1.
                              kind:
                                type: string
                                enum:
                                  - design
                                  - setting
                                  - fault
                              cause:
                                type: string
                                maxLength: 256
                              remedy:
                                type: string
                                maxLength: 256
                              hasEnded:
                                type: boolean
                                description: True if RDMA has worked since it last occurred. It then has no remedy.
                            description: The main reason for a slow path. Unset if all bytes took fast ones.
                            x-kubernetes-preserve-unknown-fields: true
                            required:
                              - reason
                              - bytes
                              - share
                              - kind
                              - cause
                              - remedy
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - flow
                          - bytes
                          - paths
                      maxItems: 16
                    lastUpdateTime:
                      type: string
                      maxLength: 40
                      description: When these values last changed.
                  description: The paths that object data took recently. Unset if there were no transfers.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - periodSeconds
                    - missingNodes
                    - flows
                    - lastUpdateTime
                rollout:
                  type: object
                  properties:
                    id:
                      type: string
                      maxLength: 64
                    done:
                      type: integer
                    total:
                      type: integer
                    cause:
                      type: string
                      maxLength: 256
                      description: What caused the restart, such as changed spec fields, if known.
                    current:
                      type: integer
                      description: ID of the member that is restarting. Recorded before its pod is deleted.
                    currentSince:
                      type: string
                      maxLength: 40
                    currentDrives:
                      type: integer
                      description: Number of its drives that were serving before the restart.
                    concurrent:
                      type: array
                      items:
                        type: object
                        properties:
                          id:
                            type: integer
                          drives:
                            type: integer
                            description: Number of its drives that were serving before the restart.
                        x-kubernetes-preserve-unknown-fields: true
                        required:
                          - id
                      maxItems: 256
                      description: The members that are restarting besides `current`.
                    first:
                      type: integer
                      description: ID of the member that was restarted first (the canary).
                    blockedReason:
                      type: string
                      maxLength: 64
                    blockedMessage:
                      type: string
                      maxLength: 512
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - id
                    - done
                    - total
                waiting:
                  type: object
                  properties:
                    step:
                      type: string
                      maxLength: 128
                    since:
                      type: string
                      maxLength: 40
                      format: date-time
                  description: The step that a change waits for, and when its progress deadline began.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - step
                    - since
                waitingForSecret:
                  type: object
                  properties:
                    step:
                      type: string
                      maxLength: 128
                    since:
                      type: string
                      maxLength: 40
                      format: date-time
                  description: The wait for a referenced Secret that does not exist, and when its progress deadline began.
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - step
                    - since
                rdma:
                  type: array
                  items:
                    type: object
                    properties:
                      pool:
                        type: string
                        maxLength: 20
                      resource:
                        type: string
                        maxLength: 255
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - pool
                      - resource
                  maxItems: 256
                  description: RDMA device plugin resources of each pool, selected together with its members.
                rdmaClients:
                  type: string
                  maxLength: 512
                  description: Set while TLS or a lack of declared networks keeps jobs off RDMA. Names the fields that allow it.
                rdmaReturns:
                  type: array
                  items:
                    type: object
                    properties:
                      nodeName:
                        type: string
                        maxLength: 253
                      podUid:
                        type: string
                        maxLength: 64
                        description: The pod that is to be restarted.
                      due:
                        type: array
                        items:
                          type: string
                          maxLength: 255
                        maxItems: 64
                        description: Device plugin resources, or the ID of the devices that the node reports, for which the pod is to be restarted.
                      spent:
                        type: array
                        items:
                          type: string
                          maxLength: 255
                        maxItems: 64
                        description: Those that cause no further restart until they appear again.
                      absentSince:
                        type: string
                        maxLength: 40
                        format: date-time
                        description: Since when the Node has not advertised a spent resource.
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - nodeName
                  maxItems: 256
                  description: Restarts for RDMA devices that appeared after a pod had started, by node.
                certificates:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        maxLength: 253
                      notAfter:
                        type: string
                        maxLength: 40
                    x-kubernetes-preserve-unknown-fields: true
                    required:
                      - name
                      - notAfter
                  maxItems: 4
                  description: Certificates that the nodes present, by Secret name, with their expiry.
                tlsDefault:
                  type: string
                  enum:
                    - Require
                  description: What the mode `Auto` of `spec.tls` means. If it is set, RDMA clients also need declared networks. Unset for a cluster that was created before these defaults.
                s3Certificate:
                  type: string
                  enum:
                    - CertManager
                  description: Set if a cluster without `tlsDefault` accepts TLS by default, with a certificate from cert-manager.
                masterKeys:
                  type: array
                  items:
                    type: string
                    maxLength: 32
                  maxItems: 64
                  description: IDs of the master keys that the nodes have. The first one encrypts new objects.
                lastValidSpec:
                  type: string
                  maxLength: 131072
                  description: The last valid spec, as JSON. It stays in effect while `spec` is refused.
                config:
                  type: object
                  properties:
                    hash:
                      type: string
                      maxLength: 64
                    bytes:
                      type: integer
                  x-kubernetes-preserve-unknown-fields: true
                  required:
                    - hash
                    - bytes
                healing:
                  type: string
                  maxLength: 64
                  description: Number of drives that are healing, and of objects left.
                setsHealthy:
                  type: string
                  maxLength: 16
                  description: Healthy erasure sets / all erasure sets.
                writable:
                  type: boolean
                  description: Whether every erasure set has write quorum.
                version:
                  type: object
                  properties:
                    target:
                      type: string
                      maxLength: 48
                    current:
                      type: string
                      maxLength: 48
                  description: "`target` is `spec.version`. `current` is the last release that all responding nodes reported, or one that is too old for the operator."
                  x-kubernetes-preserve-unknown-fields: true
                endpoints:
                  type: object
                  properties:
                    s3:
                      type: string
                      maxLength: 300
                    admin:
                      type: string
                      maxLength: 300
                    console:
                      type: string
                      maxLength: 300
                  x-kubernetes-preserve-unknown-fields: true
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
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
              default:
                observedGeneration: -1
              x-kubernetes-preserve-unknown-fields: true
          x-kubernetes-validations:
            - rule: oldSelf.spec.pools.all(o, self.spec.pools.exists(n, n.name == o.name) || (has(oldSelf.status) && has(oldSelf.status.pools) && oldSelf.status.pools.exists(s, s.name == o.name && s.state in ['Pending', 'Decommissioned'])))
              message: "expected every pool that is in use: set decommission, and remove the pool once its state is Decommissioned"
              fieldPath: .spec.pools
            - rule: oldSelf.spec.pools.all(o, !(has(o.decommission) && o.decommission) || !(has(oldSelf.status) && has(oldSelf.status.pools) && oldSelf.status.pools.exists(s, s.name == o.name && s.state in ['Decommissioning', 'Decommissioned'])) || self.spec.pools.all(n, n.name != o.name || (has(n.decommission) && n.decommission)))
              message: "expected no change: a decommission that has begun cannot be canceled"
              fieldPath: .spec.pools
            - rule: has(self.status) || (!has(self.spec.service.loadBalancerClass) || self.spec.service.type == 'LoadBalancer')
              message: expected a loadBalancerClass only if service.type is LoadBalancer
              fieldPath: .spec.service.loadBalancerClass
            - rule: (!has(self.spec.service.loadBalancerClass) || self.spec.service.type == 'LoadBalancer') || !(!has(oldSelf.spec.service.loadBalancerClass) || oldSelf.spec.service.type == 'LoadBalancer')
              message: expected a loadBalancerClass only if service.type is LoadBalancer
              fieldPath: .spec.service.loadBalancerClass
            - rule: has(self.status) || (self.spec.allowedNamespaces.from != 'Selector' || has(self.spec.allowedNamespaces.selector))
              message: expected a selector if allowedNamespaces.from is Selector, or no namespace could match
              fieldPath: .spec.allowedNamespaces.selector
            - rule: (self.spec.allowedNamespaces.from != 'Selector' || has(self.spec.allowedNamespaces.selector)) || !(oldSelf.spec.allowedNamespaces.from != 'Selector' || has(oldSelf.spec.allowedNamespaces.selector))
              message: expected a selector if allowedNamespaces.from is Selector, or no namespace could match
              fieldPath: .spec.allowedNamespaces.selector
            - rule: has(self.status) || (!has(self.spec.replacement) || !has(self.spec.replacement.automatic) || self.spec.pools.exists(p, p.drives.adoptBlank && (!has(p.nodes.names) || has(self.spec.replacement.automatic.spareSelector))))
              message: "expected a pool whose nodes can be replaced automatically: with drives.adoptBlank, and with a spareSelector if it has nodes.names"
              fieldPath: .spec.replacement.automatic
            - rule: (!has(self.spec.replacement) || !has(self.spec.replacement.automatic) || self.spec.pools.exists(p, p.drives.adoptBlank && (!has(p.nodes.names) || has(self.spec.replacement.automatic.spareSelector)))) || !(!has(oldSelf.spec.replacement) || !has(oldSelf.spec.replacement.automatic) || oldSelf.spec.pools.exists(p, p.drives.adoptBlank && (!has(p.nodes.names) || has(oldSelf.spec.replacement.automatic.spareSelector))))
              message: "expected a pool whose nodes can be replaced automatically: with drives.adoptBlank, and with a spareSelector if it has nodes.names"
              fieldPath: .spec.replacement.automatic
            - rule: "!self.spec.disruption.guard || !has(self.spec.pod.tolerations) || self.spec.pod.tolerations.all(t, !((!has(t.effect) || t.effect == 'NoSchedule') && (has(t.operator) && t.operator == 'Exists' ? (has(t.key) ? t.key : '') in ['', 'node.kubernetes.io/unschedulable', 'karpenter.sh/disrupted', 'karpenter.sh/disruption'] : (has(t.key) ? t.key : '') == 'node.kubernetes.io/unschedulable' && (has(t.value) ? t.value : '') == '' || (has(t.key) ? t.key : '') == 'karpenter.sh/disrupted' && (has(t.value) ? t.value : '') == '' || (has(t.key) ? t.key : '') == 'karpenter.sh/disruption' && (has(t.value) ? t.value : '') == 'disrupting')) || has(self.status) || has(self.spec.adopt))"
              message: "expected no toleration that covers all keys, or one of node.kubernetes.io/unschedulable, karpenter.sh/disrupted, karpenter.sh/disruption, with the effect NoSchedule, because drains would then pass the drain guards: tolerate only the taints that the nodes always have, by their keys"
              fieldPath: .spec.pod.tolerations
            - rule: "!self.spec.disruption.guard || !has(self.spec.pod.tolerations) || self.spec.pod.tolerations.all(t, !((!has(t.effect) || t.effect == 'NoSchedule') && (has(t.operator) && t.operator == 'Exists' ? (has(t.key) ? t.key : '') in ['', 'node.kubernetes.io/unschedulable', 'karpenter.sh/disrupted', 'karpenter.sh/disruption'] : (has(t.key) ? t.key : '') == 'node.kubernetes.io/unschedulable' && (has(t.value) ? t.value : '') == '' || (has(t.key) ? t.key : '') == 'karpenter.sh/disrupted' && (has(t.value) ? t.value : '') == '' || (has(t.key) ? t.key : '') == 'karpenter.sh/disruption' && (has(t.value) ? t.value : '') == 'disrupting')) || has(oldSelf.spec.pod.tolerations) && oldSelf.spec.pod.tolerations.exists(old, old == t))"
              message: "expected no toleration that covers all keys, or one of node.kubernetes.io/unschedulable, karpenter.sh/disrupted, karpenter.sh/disruption, with the effect NoSchedule, because drains would then pass the drain guards: tolerate only the taints that the nodes always have, by their keys"
              fieldPath: .spec.pod.tolerations
---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakeusers.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
    openlake.dev/protected: "true"
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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

---
# Source: openlake-operator/templates/rbac.yaml
# Bound nowhere by the chart. A RoleBinding to it lets the operator write the Secrets of a team's users.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: openlake-openlake-operator-tenant
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
rules:
  - apiGroups:
    - openlake.dev
    resources:
    - openlakebuckets
    - openlakeusers
    verbs:
    - get
    - list
    - watch
    - patch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakebuckets/status
    - openlakeusers/status
    verbs:
    - patch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakeusers/finalizers
    verbs:
    - update
  - apiGroups:
    - ""
    resources:
    - secrets
    verbs:
    - get
    - create
    - patch
  - apiGroups:
    - ""
    resources:
    - events
    verbs:
    - create
---
# Source: openlake-operator/templates/rbac.yaml
# Cluster-wide permissions: read-only, except for buckets, users and Events. None for Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: openlake-openlake-operator
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
rules:
  - apiGroups:
    - ""
    resources:
    - nodes
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakeclusters
    verbs:
    - list
  - apiGroups:
    - openlake.dev
    resources:
    - openlakebuckets
    - openlakeusers
    verbs:
    - get
    - list
    - watch
    - patch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakebuckets/status
    - openlakeusers/status
    verbs:
    - patch
  - apiGroups:
    - ""
    resources:
    - events
    verbs:
    - create
  - apiGroups:
    - ""
    resources:
    - namespaces
    verbs:
    - get
  - apiGroups:
    - scheduling.k8s.io
    resources:
    - priorityclasses
    verbs:
    - get
  - apiGroups:
    - rbac.authorization.k8s.io
    resources:
    - rolebindings
    verbs:
    - get
---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: openlake-openlake-operator
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: openlake-openlake-operator
subjects:
  - kind: ServiceAccount
    name: openlake-operator
    namespace: openlake

---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: openlake-operator
  namespace: "openlake"
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
rules:
  - apiGroups:
    - openlake.dev
    resources:
    - openlakeclusters
    - openlakebuckets
    - openlakeusers
    verbs:
    - get
    - list
    - watch
    - patch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakeclusters/status
    - openlakebuckets/status
    - openlakeusers/status
    verbs:
    - get
    - patch
  - apiGroups:
    - openlake.dev
    resources:
    - openlakeclusters/finalizers
    - openlakebuckets/finalizers
    - openlakeusers/finalizers
    verbs:
    - update
  - apiGroups:
    - ""
    resources:
    - secrets
    - services
    - serviceaccounts
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - delete
  - apiGroups:
    - ""
    resources:
    - pods
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - delete
  - apiGroups:
    - ""
    resources:
    - pods/eviction
    verbs:
    - create
  - apiGroups:
    - ""
    resources:
    - events
    verbs:
    - list
    - create
  - apiGroups:
    - apps
    resources:
    - daemonsets
    - deployments
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - delete
  - apiGroups:
    - policy
    resources:
    - poddisruptionbudgets
    verbs:
    - get
    - list
    - watch
    - create
    - patch
    - delete
  - apiGroups:
    - networking.k8s.io
    resources:
    - ingresses
    verbs:
    - get
    - create
    - patch
    - delete
  - apiGroups:
    - discovery.k8s.io
    resources:
    - endpointslices
    verbs:
    - get
    - create
    - patch
    - delete
  - apiGroups:
    - cert-manager.io
    resources:
    - issuers
    - certificates
    verbs:
    - get
    - create
    - patch
---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: openlake-operator-leader
  namespace: openlake
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
rules:
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    verbs:
    - get
    - create
    - update
---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: openlake-operator
  namespace: "openlake"
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: openlake-operator
subjects:
  - kind: ServiceAccount
    name: openlake-operator
    namespace: openlake
---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: openlake-operator-leader
  namespace: openlake
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: openlake-operator-leader
subjects:
  - kind: ServiceAccount
    name: openlake-operator
    namespace: openlake
---
# Source: openlake-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: openlake-operator
  namespace: openlake
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: openlake-operator
      app.kubernetes.io/instance: openlake-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: openlake-operator
        app.kubernetes.io/instance: openlake-operator
    spec:
      serviceAccountName: openlake-operator
      # Enough time to release the Lease, so that the other replica takes over immediately.
      terminationGracePeriodSeconds: 15
      priorityClassName: openlake-openlake-operator-storage
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: your-registry.invalid/openlake/operator:0.6.0
          imagePullPolicy: IfNotPresent
          args:
            - --namespace=openlake
            - --health-address=:8081
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: STORAGE_PRIORITY_CLASS
              value: openlake-openlake-operator-storage
          ports:
            - name: http
              containerPort: 8081
          # Live: the process responds. Ready: its caches have synced, whether or not it is the leader.
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 200m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: openlake-operator
              app.kubernetes.io/instance: openlake-operator

---
# Source: openlake-operator/templates/deletion-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: openlake-openlake-operator-deletion
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  finalizers: [openlake.dev/protection]
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels: { openlake.dev/protected: "true" }
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [namespaces], operations: [DELETE], scope: "*" }
      - { apiGroups: [apiextensions.k8s.io], apiVersions: [v1], resources: [customresourcedefinitions], operations: [DELETE], scope: "*" }
      - { apiGroups: [scheduling.k8s.io], apiVersions: [v1], resources: [priorityclasses], operations: [DELETE], scope: "*" }
  validations:
    - expression: "false"
      reason: Forbidden
      messageExpression: >-
        'it is kept, because OpenLake clusters or their master keys depend on it. To delete it, first run: kubectl label ' +
        request.resource.resource + ' ' + oldObject.metadata.name + ' openlake.dev/protected-'
---
# Source: openlake-operator/templates/downgrade-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: openlake-openlake-operator-crd-downgrade
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: [v1]
        resources: [customresourcedefinitions]
        resourceNames: [openlakebuckets.openlake.dev, openlakeclusters.openlake.dev, openlakeusers.openlake.dev]
        operations: [UPDATE]
        scope: "*"
  variables:
    - name: preserves
      expression: |-
        [dyn(oldObject), dyn(object)].map(crd, crd.spec.versions.all(version,
          'x-kubernetes-preserve-unknown-fields' in version.schema.openAPIV3Schema.properties.spec))
  validations:
    - expression: "!variables.preserves[0] || variables.preserves[1]"
      message: >-
        this older CRD would erase newer fields from all resources: install the older chart with crds.enabled=false, as "Go back to the
        previous chart" in docs/operating/upgrading.md describes
---
# Source: openlake-operator/templates/unknown-fields-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: openlake-openlake-operator-unknown-fields
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  failurePolicy: Ignore
  paramKind: { apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition }
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE], scope: "*" }
  matchConditions:
    - name: spec-changes
      expression: oldObject == null || object.spec != oldObject.spec
  variables:
    # As many as the longest list of objects has entries.
    - name: positions
      expression: "[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31,32,33,34,35,36,37,38,39,40,41,42,43,44,45,46,47,48,49,50,51,52,53,54,55,56,57,58,59,60,61,62,63,64,65,66,67,68,69,70,71,72,73,74,75,76,77,78,79,80,81,82,83,84,85,86,87,88,89,90,91,92,93,94,95,96,97,98,99,100,101,102,103,104,105,106,107,108,109,110,111,112,113,114,115,116,117,118,119,120,121,122,123,124,125,126,127,128,129,130,131,132,133,134,135,136,137,138,139,140,141,142,143,144,145,146,147,148,149,150,151,152,153,154,155,156,157,158,159,160,161,162,163,164,165,166,167,168,169,170,171,172,173,174,175,176,177,178,179,180,181,182,183,184,185,186,187,188,189,190,191,192,193,194,195,196,197,198,199,200,201,202,203,204,205,206,207,208,209,210,211,212,213,214,215,216,217,218,219,220,221,222,223,224,225,226,227,228,229,230,231,232,233,234,235,236,237,238,239,240,241,242,243,244,245,246,247,248,249,250,251,252,253,254,255]"
    - name: schema
      expression: params.spec.versions.filter(version, version.name == request.kind.version)[0].schema.openAPIV3Schema.properties.spec
    # For the new spec, and in an update also for the old one: a list of [path, key, known keys].
    - name: unknown
      expression: |-
        (oldObject == null ? [object] : [object, oldObject])
          .map(resource, {'value': dyn(resource.spec), 'schema': dyn(variables.schema), 'path': dyn('spec')})
          .map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, at.value.map(key, !(key in at.schema.properties)
          ? string(at.path) + '\t' + key + '\t' + at.schema.properties.filter(name,
              !at.schema.properties[name].?description.orValue('').startsWith('Not supported.')).join(' ') + '\n'
          : [at.schema.properties[key].?items.orValue(at.schema.properties[key])].filter(schema, has(schema.properties)).map(schema,
              (type(at.value[key]) == list
                ? variables.positions.filter(i, i < size(at.value[key])).map(i,
                    {'value': dyn(at.value[key][i]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key + '[' + string(i) + ']')})
                : [{'value': dyn(at.value[key]), 'schema': dyn(schema), 'path': dyn(at.path + '.' + key)}]
              ).filter(at, type(at.value) == map).map(at, '').join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join()).join())
          .map(text, text.split('\n').filter(line, line != '').map(line, line.split('\t')))
    - name: added
      expression: |-
        variables.unknown[0].filter(field,
          oldObject == null || !variables.unknown[1].exists(old, old[0] == field[0] && old[1] == field[1]))
    - name: key
      expression: variables.added[0][1]
    - name: known
      expression: variables.added[0][2].split(' ')
    # The letters that only one of the two names has, and the difference in length.
    - name: distances
      expression: |-
        [string(variables.key).lowerAscii()].map(key, variables.known.map(name, string(name).lowerAscii()).map(name,
          size(key.split('').filter(letter, !name.contains(letter))) + size(name.split('').filter(letter, !key.contains(letter))) +
          [size(key) - size(name), size(name) - size(key)].max()))[0]
    - name: nearest
      expression: variables.known[variables.distances.indexOf(variables.distances.min())]
  validations:
    - expression: size(variables.added) == 0
      message: the spec has an unknown field
      messageExpression: |-
        'unknown field "' + variables.added[0][0] + '.' + variables.key + '": expected ' + (
          !variables.key.matches('^[ -~]*$') ? 'a name in ASCII, without a character such as a no-break space'
          : variables.distances.min() <= 2 + size(variables.nearest) / 3 ? variables.nearest + ' (the nearest known field)'
          : 'one of ' + variables.known.join(', '))
---
# Source: openlake-operator/templates/deletion-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openlake-openlake-operator-deletion
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  finalizers: [openlake.dev/protection]
spec:
  policyName: openlake-openlake-operator-deletion
  validationActions: [Deny]

---
# Source: openlake-operator/templates/downgrade-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openlake-openlake-operator-crd-downgrade
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  policyName: openlake-openlake-operator-crd-downgrade
  validationActions: [Deny]

---
# Source: openlake-operator/templates/unknown-fields-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openlake-openlake-operator-unknown-fields-openlakebuckets
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  policyName: openlake-openlake-operator-unknown-fields
  validationActions: [Deny]
  paramRef: { name: openlakebuckets.openlake.dev, parameterNotFoundAction: Allow }
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: [openlakebuckets], operations: [CREATE, UPDATE], scope: "*" }
---
# Source: openlake-operator/templates/unknown-fields-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openlake-openlake-operator-unknown-fields-openlakeclusters
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  policyName: openlake-openlake-operator-unknown-fields
  validationActions: [Deny]
  paramRef: { name: openlakeclusters.openlake.dev, parameterNotFoundAction: Allow }
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: [openlakeclusters], operations: [CREATE, UPDATE], scope: "*" }
---
# Source: openlake-operator/templates/unknown-fields-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: openlake-openlake-operator-unknown-fields-openlakeusers
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.6.0
spec:
  policyName: openlake-openlake-operator-unknown-fields
  validationActions: [Deny]
  paramRef: { name: openlakeusers.openlake.dev, parameterNotFoundAction: Allow }
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
      - { apiGroups: [openlake.dev], apiVersions: ["*"], resources: [openlakeusers], operations: [CREATE, UPDATE], scope: "*" }
