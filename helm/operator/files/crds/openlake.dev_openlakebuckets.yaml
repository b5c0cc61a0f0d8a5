# Generated from operator/api by `npm run generate`; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakebuckets.openlake.dev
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
