---
# Source: openlake-operator/templates/priority-class.yaml
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: openlake-openlake-operator-storage
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
  annotations:
    helm.sh/resource-policy: keep
value: 900000000
description: Storage pods of OpenLake, which all jobs of the cluster read and write through.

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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0

---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakebuckets.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
  annotations:
    helm.sh/resource-policy: keep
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
        - name: Bucket
          type: string
          jsonPath: .status.bucketName
        - name: Cluster
          type: string
          jsonPath: .spec.clusterRef.name
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
      schema:
        openAPIV3Schema:
          type: object
          description: A bucket in an OpenLakeCluster.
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
                      description: Its namespace, if it is another one. The cluster has to allow that.
                  required:
                    - name
                bucketName:
                  type: string
                  pattern: ^[a-z0-9][-a-z0-9.]{1,61}[a-z0-9]$
                  maxLength: 63
                  description: Name of the bucket. If absent, that of the resource. Immutable.
                versioning:
                  type: string
                  enum:
                    - Enabled
                    - Suspended
                  description: "Whether older versions of objects are kept: `Enabled` or `Suspended`."
                objectLock:
                  type: object
                  properties:
                    mode:
                      type: string
                      enum:
                        - GOVERNANCE
                        - COMPLIANCE
                      description: How new objects are locked. Needs `days` or `years`.
                    days:
                      type: integer
                      minimum: 1
                      maximum: 36500
                      description: For how many days.
                    years:
                      type: integer
                      minimum: 1
                      maximum: 100
                      description: For how many years, instead of `days`.
                  description: "Versions can be locked, which switches versioning on and can never be taken back. `{}`: only by uploads that ask for it."
                encryption:
                  type: object
                  properties:
                    algorithm:
                      type: string
                      enum:
                        - AES256
                      description: "`AES256`: under a master key of the cluster."
                  description: "How new objects are encrypted on the drives. `{}`: not at all, unless their upload asks for it."
                quota:
                  type: object
                  properties:
                    maxBytes:
                      description: Bytes that it may hold, such as `500Gi`.
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                    maxObjects:
                      type: integer
                      minimum: 0
                      description: Objects that it may hold.
                  description: "What the bucket may hold. `{}`: no limits."
                lifecycle:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: string
                        minLength: 1
                        maxLength: 255
                        description: Any name.
                      status:
                        type: string
                        enum:
                          - Enabled
                          - Disabled
                        default: Enabled
                        description: "`Disabled`: the rule is kept, and does nothing."
                      filter:
                        type: object
                        properties:
                          prefix:
                            type: string
                            maxLength: 1024
                            description: Only objects whose keys begin so.
                          tags:
                            type: object
                            additionalProperties:
                              type: string
                              maxLength: 4096
                            maxProperties: 10
                            description: Only objects with all of these tags.
                          objectSizeGreaterThan:
                            type: integer
                            minimum: 0
                            description: Only objects with more bytes.
                          objectSizeLessThan:
                            type: integer
                            minimum: 1
                            description: Only objects with fewer bytes.
                        default: {}
                      expiration:
                        type: object
                        properties:
                          days:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Objects go after so many days.
                          date:
                            type: string
                            maxLength: 40
                            description: Objects go at this midnight, such as `2030-01-01T00:00:00Z`.
                          expiredObjectDeleteMarker:
                            type: boolean
                            description: Delete markers go that have no older version.
                      noncurrentVersionExpiration:
                        type: object
                        properties:
                          noncurrentDays:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Older versions go so many days after they were replaced.
                          newerNoncurrentVersions:
                            type: integer
                            minimum: 1
                            maximum: 100
                            description: So many older versions of each object stay.
                        required:
                          - noncurrentDays
                      abortIncompleteMultipartUpload:
                        type: object
                        properties:
                          daysAfterInitiation:
                            type: integer
                            minimum: 1
                            maximum: 36500
                            description: Uploads that nobody completed go after so many days.
                        required:
                          - daysAfterInitiation
                  maxItems: 100
                  description: "Rules by which objects go by themselves. `[]`: none."
                policy:
                  x-kubernetes-preserve-unknown-fields: true
                  description: "Who else may use the bucket, in AWS's language, as text or as YAML. `{}`: no policy."
                cors:
                  type: array
                  items:
                    type: object
                    properties:
                      id:
                        type: string
                        minLength: 1
                        maxLength: 255
                        description: Any name.
                      allowedOrigins:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Websites whose scripts may use the bucket, such as `https://app.example.com`, or `*`.
                      allowedMethods:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: "`GET`, `HEAD`, `PUT`, `POST`, `DELETE`."
                      allowedHeaders:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Headers that requests may have, or `*`.
                      exposeHeaders:
                        type: array
                        items:
                          type: string
                          minLength: 1
                          maxLength: 253
                        minItems: 1
                        maxItems: 32
                        description: Headers of replies that scripts may read, such as `ETag`.
                      maxAgeSeconds:
                        type: integer
                        minimum: 0
                        maximum: 86400
                        description: How long browsers may remember this.
                    required:
                      - allowedOrigins
                      - allowedMethods
                  maxItems: 100
                  description: "Which websites may use the bucket from browsers. `[]`: none."
                tags:
                  type: object
                  additionalProperties:
                    type: string
                    maxLength: 4096
                  maxProperties: 50
                  description: "Tags of the bucket. `{}`: none."
                deletionPolicy:
                  type: string
                  enum:
                    - Retain
                    - Delete
                  default: Retain
                  description: What happens to the bucket when the resource is deleted. `Delete` removes it if it is empty, and waits until it is.
              required:
                - clusterRef
              x-kubernetes-validations:
                - rule: has(self.bucketName) == has(oldSelf.bucketName) && (!has(self.bucketName) || self.bucketName == oldSelf.bucketName)
                  message: "expected no change: bucketName is immutable"
                - rule: self.clusterRef == oldSelf.clusterRef
                  message: "expected no change: clusterRef is immutable"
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
                  description: Where S3 clients reach it.
                settings:
                  type: object
                  additionalProperties:
                    type: string
                    maxLength: 64
                  description: "By setting: a hash of what was asked for and what the cluster made of it, by which changes of others are noticed."

---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakeclusters.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
  annotations:
    helm.sh/resource-policy: keep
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
        - name: Ready
          type: string
          jsonPath: .status.membersReady
        - name: Sets
          type: string
          jsonPath: .status.setsHealthy
        - name: Healing
          type: string
          jsonPath: .status.healing
        - name: Writable
          type: boolean
          jsonPath: .status.writable
        - name: Version
          type: string
          jsonPath: .status.version.current
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Pools
          type: string
          jsonPath: .status.poolNames
          priority: 1
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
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
                  description: Release of the nodes, which is the tag of their image.
                image:
                  type: object
                  properties:
                    repository:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9._/:]{0,253}[a-z0-9])?$
                      maxLength: 255
                      default: your-registry.invalid/openlake/node
                      description: Where you pushed the node image. The default leads nowhere, as no image is published.
                    digest:
                      type: string
                      pattern: ^sha256:[0-9a-f]{64}$
                      maxLength: 71
                      description: Selects the image, instead of the version as its tag.
                    pullPolicy:
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                      default: IfNotPresent
                      description: "`Always`, `IfNotPresent` or `Never`."
                    pullSecrets:
                      type: array
                      items:
                        type: string
                        minLength: 1
                        maxLength: 253
                      maxItems: 8
                      description: Names of Secrets, for a registry that needs a login.
                  default:
                    repository: your-registry.invalid/openlake/node
                    pullPolicy: IfNotPresent
                paused:
                  type: boolean
                  default: false
                  description: Only observe and report. The operator writes nothing but the status.
                region:
                  type: string
                  pattern: ^[a-z0-9][-a-z0-9]{0,62}$
                  maxLength: 63
                  default: us-east-1
                  description: Region that S3 clients are told. Immutable.
                adopt:
                  type: string
                  pattern: ^[0-9a-f]{32}$
                  maxLength: 32
                  description: Id of a cluster whose drives hold data already, to serve that data with this resource.
                pools:
                  type: array
                  items:
                    type: object
                    properties:
                      name:
                        type: string
                        pattern: ^[a-z]([-a-z0-9]{0,18}[a-z0-9])?$
                        maxLength: 20
                        description: Part of the names of pods. Immutable.
                      nodes:
                        type: object
                        properties:
                          count:
                            type: integer
                            minimum: 1
                            maximum: 128
                            description: How many nodes the pool has. Immutable.
                          gpu:
                            type: string
                            enum:
                              - Require
                              - Ignore
                            default: Require
                            description: "`Require`: only nodes with a GPU are chosen. `Ignore`: any nodes."
                          rdma:
                            type: string
                            enum:
                              - Require
                              - Prefer
                              - Ignore
                            default: Prefer
                            description: "`Require`: only nodes with RDMA are chosen. `Prefer`: those are chosen first. `Ignore`: any nodes."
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
                                  required:
                                    - key
                                    - operator
                                maxItems: 16
                            description: Only nodes whose labels match. Not together with `names`.
                          names:
                            type: array
                            items:
                              type: string
                              pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                              maxLength: 253
                            minItems: 1
                            maxItems: 128
                            x-kubernetes-list-type: set
                            description: Exactly these nodes, whatever `gpu` and `rdma` say. Not together with `selector`.
                          resources:
                            type: array
                            items:
                              type: string
                              minLength: 1
                              maxLength: 316
                            maxItems: 8
                            description: Further resources that a node must have available.
                          topologyKey:
                            type: string
                            minLength: 1
                            maxLength: 316
                            default: topology.kubernetes.io/zone
                            description: Label of nodes whose values are zones. The slots of an erasure set are spread over zones.
                        description: Which nodes the pool gets. Looked at once, when its members are chosen; from then on `status.members` counts.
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
                                description: "`Strict`: each directory must be a mount point with XFS or ext4. `Directory`: plain directories, for trials."
                            description: "Drives as directories: each of `names` below `parent`. Either this or `devices`. `parent` and `names` are immutable."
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
                            description: Drives as whole raw devices, by their `paths`. Pods become privileged. Immutable.
                            required:
                              - paths
                          adoptBlank:
                            type: boolean
                            default: true
                            description: "A blank drive in the place of a lost one replaces it and is healed. `false`: the node refuses it."
                        description: The drives that each node of the pool has.
                        x-kubernetes-validations:
                          - rule: has(self.directories) != has(self.devices)
                            message: expected exactly one of directories and devices
                          - rule: "!has(self.directories) || self.directories.names.all(n, self.directories.names.exists_one(x, x == n))"
                            message: expected every name once
                          - rule: "!has(self.devices) || self.devices.paths.all(n, self.devices.paths.exists_one(x, x == n))"
                            message: expected every path once
                      erasure:
                        type: object
                        properties:
                          setSize:
                            type: integer
                            minimum: 2
                            maximum: 16
                            description: Data and parity shards of an erasure set. Divides the number of drives in the pool.
                          parity:
                            type: integer
                            minimum: 1
                            maximum: 15
                            description: "Parity shards: how many shards of an object may be lost."
                        description: How objects are coded. If absent, with the least parity that lets writes go on without one node. Immutable.
                        required:
                          - setSize
                          - parity
                      weight:
                        type: integer
                        minimum: 0
                        maximum: 1000000
                        default: 100
                        description: Share of the objects that the pool gets, compared with other pools. Immutable.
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
                      - rule: has(self.drives.directories) == has(oldSelf.drives.directories) && (!has(self.drives.directories) || (self.drives.directories.parent == oldSelf.drives.directories.parent && self.drives.directories.names == oldSelf.drives.directories.names)) && (!has(self.drives.devices) || self.drives.devices == oldSelf.drives.devices)
                        message: "expected no change: drives are immutable"
                      - rule: has(self.erasure) == has(oldSelf.erasure) && (!has(self.erasure) || self.erasure == oldSelf.erasure)
                        message: "expected no change: erasure is immutable"
                      - rule: self.weight == oldSelf.weight
                        message: "expected no change: weight counts when the drives of a pool get their places"
                  minItems: 1
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: "Nodes with equal drives, in 1 to 16 pools. All are there from the start: a pool that is added later is not used."
                  x-kubernetes-validations:
                    - rule: self.map(p, p.nodes.count).sum() <= 128
                      message: expected at most 128 nodes in all pools together
                    - rule: oldSelf.all(o, self.exists(n, n.name == o.name))
                      message: "expected every pool that was there: pools are append-only"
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
                          description: "Device-plugin resource that pods ask for, to use RDMA. `Auto`: the `rdma/` resource that all members of a pool offered when they were chosen, if there is exactly one."
                        count:
                          type: integer
                          minimum: 1
                          maximum: 64
                          default: 1
                          description: How many of that resource a pod asks for.
                      default:
                        resource: None
                        count: 1
                  default:
                    rdma:
                      resource: None
                      count: 1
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
                      description: "How nodes read, write and send: with io_uring (`Uring`), with epoll (`Poll`), or with io_uring where it works (`Auto`)."
                    cores:
                      default: Auto
                      description: "Data-plane threads of a node. `Auto`: two for each drive, from 4 to 32, and at most one for each core of the pod."
                      anyOf:
                        - type: integer
                        - type: string
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: "type(self) == string ? self == 'Auto' : self >= 1 && self <= 256"
                          message: expected Auto or an integer from 1 to 256
                    memory:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      default: 8Gi
                      description: Memory of a node's data plane, at least 64Mi.
                  default:
                    engine: Auto
                    cores: Auto
                    memory: 8Gi
                  x-kubernetes-validations:
                    - rule: quantity(self.memory.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i')).compareTo(quantity('64Mi')) >= 0
                      message: expected at least 64Mi of memory
                network:
                  type: object
                  properties:
                    host:
                      type: boolean
                      default: true
                      description: Use the host's network. Must be true, as nodes listen at the addresses of their hosts.
                    s3Port:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9000
                      description: Port of a node for S3 clients.
                    peerPort:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9001
                      description: Port of a node for other nodes. Immutable.
                    adminPort:
                      type: integer
                      minimum: 1
                      maximum: 65535
                      default: 9002
                      description: Port of a node for its admin API, probes and metrics.
                    rdma:
                      type: string
                      enum:
                        - Auto
                        - "Off"
                        - Required
                      default: Auto
                      description: "Whether nodes move objects into and out of memory that clients registered. `Auto`: where libfabric is there, as in the image. `Required`: a node does not start without a card for it, and uses no TCP instead."
                    rdmaDevices:
                      type: array
                      items:
                        type: string
                        pattern: ^[A-Za-z0-9][-A-Za-z0-9._]{0,62}$
                        maxLength: 63
                      minItems: 1
                      maxItems: 64
                      description: Devices or network interfaces that may be used for that, such as `mlx5_0`. Without it, whichever leads to a client.
                    rdmaClientNetworks:
                      type: array
                      items:
                        type: string
                        pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|([0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4}(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                        maxLength: 43
                      minItems: 1
                      maxItems: 64
                      description: CIDR ranges of the RDMA clients that nodes may connect to, such as `10.2.0.0/16`. Without it, any address.
                    receiveWindow:
                      type: string
                      pattern: ^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$
                      maxLength: 20
                      description: What other nodes may have under way to a node at once, such as `16Mi`. Without it, as much as keeps its port busy.
                    rdmaLinks:
                      type: string
                      enum:
                        - Auto
                        - "Off"
                        - Always
                      default: Auto
                      description: "Whether large messages between nodes go by RDMA, which encrypts nothing. `Auto`: where nodes have a device and no TLS between them. `Always`: beside TLS too."
                  default:
                    host: true
                    s3Port: 9000
                    peerPort: 9001
                    adminPort: 9002
                    rdma: Auto
                    rdmaLinks: Auto
                  x-kubernetes-validations:
                    - rule: self.host
                      message: "expected true: nodes listen at their own addresses, which the pod network does not have"
                    - rule: self.s3Port != self.peerPort && self.s3Port != self.adminPort && self.peerPort != self.adminPort
                      message: expected three different ports
                    - rule: "!has(self.receiveWindow) || [quantity(self.receiveWindow.upperAscii().replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i'))].all(window, window.compareTo(quantity('1M')) >= 0 && window.compareTo(quantity('1Ti')) <= 0)"
                      message: expected a receiveWindow from 1M to 1024Gi
                    - rule: self.peerPort == oldSelf.peerPort
                      message: "expected no change: nodes find each other at peerPort, and cannot move there one by one"
                tls:
                  type: object
                  properties:
                    peer:
                      type: object
                      properties:
                        mode:
                          type: string
                          enum:
                            - Disabled
                            - Accept
                            - Require
                          default: Disabled
                          description: "TLS between nodes. `Disabled`: links are authenticated, but not encrypted. `Accept`: encrypted where both ends can, as a step towards `Require`: no link without TLS. Nodes change it while they run, in steps."
                        secretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                          description: Secret with `tls.crt`, `tls.key` and `ca.crt`, as cert-manager makes it. All nodes show this certificate.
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
                          description: Secret and key with the authorities to trust, instead of the `ca.crt` of `secretRef`.
                          required:
                            - name
                        name:
                          type: string
                          pattern: ^([a-z0-9]|\{id\})(([-a-z0-9.]|\{id\})*([a-z0-9]|\{id\}))?$
                          maxLength: 253
                          description: Name that the certificate is for. With `{id}` in it, the certificate must be for the name of every node. If absent, NAME-nodes.NAMESPACE.svc.
                      default:
                        mode: Disabled
                      x-kubernetes-validations:
                        - rule: self.mode == 'Disabled' || has(self.secretRef)
                          message: expected secretRef with the name of the Secret that holds the certificate, where mode is Accept or Require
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
                          description: "TLS with S3 clients. `Accept`: clients may come with TLS or without, on the same port. `Require`: requests without TLS are refused, but for probes. `Auto`: `Accept` with `secretRef` or `issuerRef`, and for a cluster that is made where cert-manager is installed; else `Disabled`. Nodes change it while they run."
                        secretRef:
                          type: object
                          properties:
                            name:
                              type: string
                              minLength: 1
                              maxLength: 253
                          description: Secret with `tls.crt` and `tls.key`, as cert-manager makes it. The certificate must be for the names by which clients reach the cluster. If absent, the operator asks cert-manager for one, in the Secret NAME-s3-tls.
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
                          description: "The issuer that cert-manager uses: `name`, `kind` (`Issuer` or `ClusterIssuer`) and `group`. If absent, the cluster gets an authority of its own."
                          required:
                            - name
                      default:
                        mode: Auto
                      x-kubernetes-validations:
                        - rule: "!(has(self.secretRef) && has(self.issuerRef))"
                          message: expected secretRef or issuerRef, not both
                  default:
                    peer:
                      mode: Disabled
                    s3:
                      mode: Auto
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
                            required:
                              - name
                        required:
                          - secretRef
                      minItems: 1
                      maxItems: 2
                      description: One or two Secrets with root keys. Both are valid, so that keys can be replaced. If absent, one is generated.
                  default: {}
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
                      description: "Namespaces whose buckets and users may be in this cluster. `Same`: only its own. `Selector`: those with the labels of `selector`."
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
                            required:
                              - key
                              - operator
                          maxItems: 16
                      description: "Labels of namespaces, with `from: Selector`."
                    complianceLock:
                      type: string
                      enum:
                        - Allow
                        - Deny
                      description: Whether other namespaces may lock objects in COMPLIANCE mode, which no administrator can undo. If absent, `Allow`. With `Deny`, a bucket keeps a default retention that it has.
                  default:
                    from: Same
                encryption:
                  type: object
                  properties:
                    masterKey:
                      type: string
                      pattern: ^[a-z0-9]([-a-z0-9.]{0,30}[a-z0-9])?$
                      maxLength: 32
                      description: "Id of the master key for new objects. Another id replaces the key: the operator makes one if there is none of this id, and nodes use it once all of them have it. If absent, the key in use stays."
                    kms:
                      type: object
                      properties:
                        address:
                          type: string
                          pattern: ^https?://[^ /@?#]+(/[^ ?#]*)?$
                          maxLength: 1024
                          description: URL of a Vault server, for objects with SSE-KMS.
                        mount:
                          type: string
                          pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                          maxLength: 256
                          description: Path of its transit engine. If absent, `transit`.
                        key:
                          type: string
                          pattern: ^[A-Za-z0-9_.-]{1,128}$
                          maxLength: 128
                          description: Key for objects whose request or bucket names none.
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
                          description: Secret with a token that may use the keys. Nodes renew it. It takes precedence over `kubernetesAuth`.
                          required:
                            - name
                        kubernetesAuth:
                          type: object
                          properties:
                            role:
                              type: string
                              minLength: 1
                              maxLength: 256
                              description: Role of Vault's Kubernetes auth method that nodes log in to.
                            mount:
                              type: string
                              pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                              maxLength: 256
                              description: Path of the auth method. If absent, `kubernetes`.
                            audience:
                              type: string
                              minLength: 1
                              maxLength: 253
                              default: vault
                              description: Audience of the ServiceAccount token that nodes log in with. Setting or changing it restarts the pods.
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
                          description: Secret with the authorities of the server, if they are not well known.
                          required:
                            - name
                      required:
                        - address
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.kms) || has(self.kms.tokenSecretRef) || has(self.kms.kubernetesAuth)"
                      message: expected kms with tokenSecretRef or kubernetesAuth, by which nodes authenticate to Vault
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
                      description: "`Cluster`: clients reach the storage node on their own machine while it serves (Kubernetes 1.34 or newer), else any other. `Local`: only the one on their own machine, and none while it restarts."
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
                      description: DNS names under which clients may name the bucket by the host, as `BUCKET.s3.example.com`. If absent, they name it by the path.
                    accessLog:
                      type: string
                      enum:
                        - "Off"
                        - Changes
                        - All
                      default: "Off"
                      description: "Which S3 requests get a line of JSON in the output of the pod that served them. `Changes`: those that change buckets, their settings, or users and their keys."
                    accessLogBucket:
                      type: string
                      pattern: ^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[!-~]{0,512})?$
                      maxLength: 576
                      description: "Where these lines are delivered too: `BUCKET`, or `BUCKET/PREFIX`. If absent, nowhere."
                    logDeliverySeconds:
                      type: integer
                      minimum: 1
                      maximum: 86400
                      description: How long a node gathers lines before it writes them into a bucket; also of the logs that buckets ask for. If absent, 60.
                    websiteDomains:
                      type: array
                      items:
                        type: string
                        pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                        maxLength: 253
                      maxItems: 16
                      description: DNS names under which buckets are websites, as `http://BUCKET.web.example.com:9000/`. If absent, none is.
                  default:
                    type: ClusterIP
                    internalTrafficPolicy: Cluster
                    accessLog: "Off"
                  x-kubernetes-validations:
                    - rule: "!has(self.domains) || !has(self.websiteDomains) || !self.websiteDomains.exists(n, n in self.domains)"
                      message: "expected websiteDomains that are not in domains: a name is for S3 clients or for visitors"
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
                      description: "Requests and limits. What they leave out is requested by default: 1 processor, and the memory that `io.memory` needs."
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
                      maxItems: 32
                      description: Added to the tolerations for taints of GPU nodes, which pods always have.
                    priorityClassName:
                      type: string
                      maxLength: 253
                      description: Of storage pods and drain guards. If absent, the class that the operator's chart makes, above ordinary jobs.
                    seccompProfile:
                      type: string
                      enum:
                        - Unconfined
                        - RuntimeDefault
                        - Localhost
                      description: "`Localhost` is a profile on the node. If absent, `RuntimeDefault` with `io.engine: Poll`, else `Unconfined`, as the profiles of container runtimes forbid io_uring."
                    localhostProfile:
                      type: string
                      pattern: ^[A-Za-z0-9][-._A-Za-z0-9]*(/[A-Za-z0-9][-._A-Za-z0-9]*)*$
                      maxLength: 256
                      description: File of the `Localhost` profile, below the kubelet's folder. If absent, `openlake/node.json`, which the operator's chart can install.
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
                      description: SELinux label of the processes. If absent, the container runtime chooses it.
                    runAsUser:
                      type: integer
                      minimum: 0
                      maximum: 2147483647
                      description: If absent, root, as new filesystems belong to it.
                    serviceAccountName:
                      type: string
                      maxLength: 253
                      description: An existing ServiceAccount. If absent, one is made.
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
                        required:
                          - name
                          - value
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      description: Further environment variables, except `NODE_NAME`.
                    labels:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      maxProperties: 32
                      description: Added to the operator's own labels of storage pods.
                    annotations:
                      type: object
                      additionalProperties:
                        type: string
                        maxLength: 4096
                      maxProperties: 32
                      description: Added to the operator's own annotations of storage pods.
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.env) || self.env.all(e, e.name != 'NODE_NAME')"
                      message: expected another variable than NODE_NAME, which names the node
                    - rule: "!has(self.localhostProfile) || (has(self.seccompProfile) && self.seccompProfile == 'Localhost')"
                      message: expected localhostProfile only where seccompProfile is Localhost
                update:
                  type: object
                  properties:
                    type:
                      type: string
                      enum:
                        - Rolling
                        - OnApproval
                      default: Rolling
                      description: "`Rolling`: nodes restart one after another by themselves. `OnApproval`: each rollout waits for an annotation."
                    availability:
                      type: string
                      enum:
                        - KeepWritable
                        - KeepReadable
                      default: KeepWritable
                      description: "What must go on while a node restarts: reads and writes (`KeepWritable`), or only reads (`KeepReadable`)."
                    minReadySeconds:
                      type: integer
                      minimum: 0
                      maximum: 3600
                      default: 30
                      description: How long a restarted node must have been ready before the next one restarts. Twice as long for the first one.
                    progressDeadlineSeconds:
                      type: integer
                      minimum: 10
                      maximum: 86400
                      default: 900
                      description: If a restarted node is not back by then, no other one restarts. A new cluster goes into service without members that never started once no other one has become ready for this long.
                  default:
                    type: Rolling
                    availability: KeepWritable
                    minReadySeconds: 30
                    progressDeadlineSeconds: 900
                disruption:
                  type: object
                  properties:
                    guard:
                      type: boolean
                      default: true
                      description: Let the drain of a node wait until every erasure set can spare it.
                    keep:
                      type: string
                      enum:
                        - Writable
                        - Readable
                      default: Writable
                      description: "What must go on while nodes are drained: reads and writes (`Writable`), or only reads (`Readable`)."
                    maxUnavailableNodes:
                      type: integer
                      minimum: 1
                      maximum: 128
                      default: 1
                      description: How many nodes that share erasure sets may be drained at a time. Never more than the sets can spare.
                  default:
                    guard: true
                    keep: Writable
                    maxUnavailableNodes: 1
              required:
                - version
                - pools
              x-kubernetes-validations:
                - rule: self.region == oldSelf.region
                  message: "expected no change: region is immutable"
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
                  description: Whether the cluster was in service once. Never becomes false again.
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
                            description: Each slot as node id/drive. Kept short, as there may be thousands.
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
                            required:
                              - drives
                              - nodes
                        required:
                          - name
                          - setSize
                          - parity
                          - writeQuorum
                          - readQuorum
                          - writesLose
                          - readsLose
                      maxItems: 16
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
                        description: Never changes, and is never used for another member.
                      pool:
                        type: string
                        maxLength: 20
                      nodeName:
                        type: string
                        maxLength: 253
                      address:
                        type: string
                        maxLength: 253
                      zone:
                        type: string
                        maxLength: 253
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
                        description: Revision of the template that its pod was made from.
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
                        description: Devices that S3 over RDMA uses on this node, such as `mlx5_0 (verbs)`, or why there are none.
                      healing:
                        type: object
                        properties:
                          drives:
                            type: integer
                          objectsDone:
                            type: integer
                            description: Since the process of the node started.
                          objectsLeft:
                            type: integer
                            description: Absent until the other nodes were asked.
                          minutesLeft:
                            type: integer
                            description: At the pace so far. Absent where it is not known.
                        description: Progress of its drives that lack something. Numbers are rounded to two digits.
                        required:
                          - drives
                          - objectsDone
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
                poolNames:
                  type: string
                  maxLength: 400
                  description: All names in one text, for a column of kubectl.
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
                      reason:
                        type: string
                        maxLength: 512
                    required:
                      - id
                      - state
                      - voting
                  maxItems: 50
                  description: The first 50 sets that are not Healthy.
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
                    required:
                      - nodeName
                      - pool
                      - reason
                  maxItems: 50
                  description: "While there are too few nodes: those that were not chosen, and why."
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
                      description: Fields of the resource whose change restarts pods, as far as known.
                    current:
                      type: integer
                      description: The member that is being restarted. Written before its pod is deleted.
                    currentSince:
                      type: string
                      maxLength: 40
                    currentDrives:
                      type: integer
                      description: How many drives of this member served before its restart.
                    first:
                      type: integer
                      description: The member that was restarted first.
                    blockedReason:
                      type: string
                      maxLength: 64
                    blockedMessage:
                      type: string
                      maxLength: 512
                  required:
                    - id
                    - done
                    - total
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
                    required:
                      - pool
                      - resource
                  maxItems: 16
                  description: Device-plugin resources for RDMA that were chosen for pools together with their members.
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
                    required:
                      - name
                      - notAfter
                  maxItems: 4
                  description: Certificates that nodes show, by the Secret that they come from.
                s3Certificate:
                  type: string
                  enum:
                    - CertManager
                  description: Who makes the certificate for S3 clients although `spec.tls.s3` says nothing. Decided once, when the cluster is new.
                masterKeys:
                  type: array
                  items:
                    type: string
                    maxLength: 32
                  maxItems: 64
                  description: Ids of the master keys that nodes have. The first one is for new objects.
                config:
                  type: object
                  properties:
                    hash:
                      type: string
                      maxLength: 64
                    bytes:
                      type: integer
                  required:
                    - hash
                    - bytes
                healing:
                  type: string
                  maxLength: 64
                  description: How many drives lack something, and what is left to heal.
                setsHealthy:
                  type: string
                  maxLength: 16
                  description: Healthy sets / all sets.
                writable:
                  type: boolean
                version:
                  type: object
                  properties:
                    target:
                      type: string
                      maxLength: 48
                    current:
                      type: string
                      maxLength: 48
                endpoints:
                  type: object
                  properties:
                    s3:
                      type: string
                      maxLength: 300
                    admin:
                      type: string
                      maxLength: 300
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

---
# Source: openlake-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: openlakeusers.openlake.dev
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
  annotations:
    helm.sh/resource-policy: keep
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
        - name: Secret
          type: string
          jsonPath: .status.secretName
        - name: Cluster
          type: string
          jsonPath: .spec.clusterRef.name
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
      schema:
        openAPIV3Schema:
          type: object
          description: Who may use which buckets of an OpenLakeCluster, with his keys in a Secret.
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
                      description: Its namespace, if it is another one. The cluster has to allow that.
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
                        description: "`ReadOnly`: list and read. `WriteOnly`: upload. `ReadWrite`: both, and delete. Older versions stay."
                    required:
                      - name
                      - access
                  maxItems: 32
                  default: []
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  description: The buckets that the user may use.
                policies:
                  type: array
                  items:
                    x-kubernetes-preserve-unknown-fields: true
                    description: A policy in AWS's language, as text or as YAML.
                  maxItems: 10
                  description: Further rights in AWS's language, each as text or as YAML. Only in the namespace of the cluster, as they can be about anything.
                secretName:
                  type: string
                  pattern: ^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$
                  maxLength: 253
                  description: The Secret that gets the keys. If absent, it has the name of the resource.
                keys:
                  type: object
                  properties:
                    rotation:
                      type: string
                      maxLength: 64
                      description: Any text. When it changes, the Secret gets new keys.
                    gracePeriodSeconds:
                      type: integer
                      minimum: 0
                      maximum: 31536000
                      default: 86400
                      description: How long the old keys still work then, for pods that have them.
                  default:
                    gracePeriodSeconds: 86400
              required:
                - clusterRef
              x-kubernetes-validations:
                - rule: self.clusterRef == oldSelf.clusterRef
                  message: "expected no change: clusterRef is immutable"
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
                  description: Name of the user in the cluster.
                arn:
                  type: string
                  maxLength: 256
                  description: By which policies of buckets can name him.
                secretName:
                  type: string
                  maxLength: 253
                accessKeyId:
                  type: string
                  maxLength: 128
                  description: The access key in the Secret.
                rotation:
                  type: string
                  maxLength: 64
                  description: "`keys.rotation` as it was when the keys were made."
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
                  description: The keys before, and when they end.
                  required:
                    - accessKeyId
                    - until

---
# Source: openlake-operator/templates/rbac.yaml
# Nodes and priority classes belong to no namespace; reading them is all that is asked of the cluster as a whole.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: openlake-openlake-operator
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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

---
# Source: openlake-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: openlake-openlake-operator
  labels:
    app.kubernetes.io/name: openlake-operator
    app.kubernetes.io/instance: openlake-operator
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    - patch
    - delete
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: openlake-operator-0.2.0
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
      # Leaves the Lease in order, so that the other replica takes over at once.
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
          image: your-registry.invalid/openlake/operator:0.2.0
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
          # Alive: the process answers. Ready: it has read the state of the cluster, leader or not.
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
