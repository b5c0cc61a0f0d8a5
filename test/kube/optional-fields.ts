/** Values for every optional field of the three resources. Fields that exclude each other are in different samples. */

const strings = { 'example.com/a': 'b' };
const selector = { matchLabels: strings, matchExpressions: [{ key: 'team', operator: 'In', values: ['a'] }] };
const resources = { requests: { cpu: 1 }, limits: { memory: '9Gi' } };
const allow = [{ namespace: 'a', bucket: 'corp', prefix: 'a/', allKeys: false, modes: ['Backup'] }];
const secretKey = { name: 'values', key: 'token' };

export const CLUSTER_SAMPLES: readonly object[] = [
  {
    image: { repository: 'registry.example.com/node', digest: `sha256:${'a'.repeat(64)}`, pullPolicy: 'Always', pullSecrets: ['pull'] },
    rebalance: { paused: true, ratePerSecond: '10Mi' },
    transport: { rdma: { resource: 'rdma/a', count: 2 } },
    io: {
      engine: 'Poll',
      cores: 2,
      numaAffinity: false,
      memory: '256Mi',
      spareDelaySeconds: 60,
      cacheBytesPerDay: '1Ti',
      discard: 'Always',
      discardBytesPerSecond: '256Mi',
    },
    network: {
      storageNetworks: ['10.2.0.0/16'],
      s3Port: 9100,
      adminPort: 9102,
      rdma: 'Off',
      rdmaDevices: ['mlx5_0'],
      rdmaClientNetworks: ['10.0.0.0/8'],
    },
    allowedNamespaces: { from: 'Selector', selector, complianceLock: 'Deny' },
    rateLimits: [{ kind: 'User', name: 'a.b', requestsPerSecond: 10, bytesPerSecond: '1Gi' }],
    update: { type: 'OnApproval', availability: 'Readable', maxUnavailable: '25%', minReadySeconds: 1, progressDeadlineSeconds: 60 },
    disruption: { keep: 'Readable', maxUnavailableNodes: 2, guardPod: { resources, labels: strings, annotations: strings } },
    replacement: { automatic: { afterSeconds: 600, maxUnavailableNodes: 1, spareSelector: selector }, members: [] },
  },
  {
    transport: { rdma: { resources: ['rdma/a'] } },
    network: {
      rdmaClientNetworks: ['10.0.0.0/8'],
      rdmaClientNetworksTrusted: true,
      rdmaTrafficClass: 96,
      receiveWindow: '16Mi',
      rdmaLinks: 'Off',
    },
    disruption: { guard: false, acknowledgedPlatforms: ['GKE'] },
    pod: {
      resources,
      tolerations: [{ key: 'a', operator: 'Equal', value: 'b', effect: 'NoExecute', tolerationSeconds: 1 }],
      priorityClassName: 'storage',
      seccompProfile: 'Localhost',
      localhostProfile: 'a.json',
      seLinuxOptions: { user: 'a', role: 'b', type: 'c', level: 's0' },
      runAsUser: 1000,
      serviceAccountName: 'default',
      env: [{ name: 'A', value: 'b' }],
      labels: strings,
      annotations: strings,
    },
    service: {
      type: 'LoadBalancer',
      internalTrafficPolicy: 'Local',
      annotations: strings,
      loadBalancerClass: 'example.com/a',
      domains: ['s3.example.com'],
      websiteDomains: ['web.example.com'],
      accessLog: 'All',
      accessLogBucket: 'logs/all/',
      logDeliverySeconds: 60,
      bucketMetrics: true,
      userMetrics: true,
      maxConnections: 10_000,
    },
    console: {
      port: 9200,
      url: 'https://console.example.com',
      s3Url: 'https://s3.example.com',
      service: { type: 'NodePort', annotations: strings },
      ingress: { className: 'a', host: 'console.example.com', s3Host: 's3.example.com', tlsSecretName: 'a', annotations: strings },
      oidc: {
        issuer: 'https://id.example.com',
        clientId: 'a',
        roles: ['admin'],
        scopes: ['openid'],
        name: 'A',
        clientSecretRef: secretKey,
      },
    },
  },
  {
    console: { enabled: false },
    credentials: { root: [{ secretRef: { name: 'values', accessKeyKey: 'accessKey', secretKeyKey: 'secretKey' } }] },
    encryption: { kms: { address: 'https://vault.example.com', mount: 'a', key: 'a', tokenSecretRef: secretKey } },
    remotes: [
      { name: 'a', provider: 'AWS', region: 'us-east-1', credentials: { secretRef: { name: 'values' } }, requesterPays: true, allow },
      {
        name: 'b',
        endpoint: 'https://s3.example.com',
        region: 'us-east-1',
        addressing: 'Path',
        signature: 'Header',
        etags: 'Opaque',
        proxy: { url: 'http://proxy.example.com:3128', secretRef: { name: 'values' } },
        caSecretRef: { name: 'absent', key: 'a' },
        timeoutSeconds: 10,
        maxRequests: 8,
        headers: { 'x-amz-storage-class': 'STANDARD_IA' },
        maxParts: 1000,
        credentials: {
          webIdentity: { roleArn: 'arn:aws:iam::123456789012:role/a', stsEndpoint: 'https://sts.example.com', audience: 'a' },
        },
      },
      {
        name: 'd',
        provider: 'AWS',
        region: 'us-east-1',
        credentials: {
          webIdentity: { roleArn: 'arn:aws:iam::123456789012:role/a', stsEndpoint: 'https://sts.example.com', tokenFile: '/a' },
        },
      },
      { name: 'c', provider: 'AWS', region: 'us-east-1', credentials: { anonymous: true } },
    ],
  },
  // The rest ends a pass early.
  { tls: { peer: { mode: 'Require', secretRef: { name: 'absent' }, caSecretRef: { name: 'absent', key: 'a' }, name: 'a' } } },
  {
    tls: { s3: { mode: 'Accept', endpointScheme: 'HTTPS', secretRef: { name: 'absent' } } },
    writeOff: { sets: [0], confirmation: '0'.repeat(16) },
  },
  { tls: { s3: { issuerRef: { name: 'a', kind: 'ClusterIssuer', group: 'cert-manager.io' } } } },
  {
    encryption: {
      masterKey: 'second',
      kms: {
        address: 'https://vault.example.com',
        kubernetesAuth: { role: 'a', mount: 'a', audience: 'a' },
        caSecretRef: { name: 'absent', key: 'a' },
      },
    },
  },
  { paused: true },
];

const statement = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::sample-0/*' };

export const BUCKET_SAMPLES: readonly object[] = [
  {
    encryption: { algorithm: 'AES256' },
    quota: { maxBytes: '1Gi', maxObjects: 5 },
    rateLimit: { requestsPerSecond: 10, bytesPerSecond: '1Gi' },
    etag: 'crc64',
    lifecycle: [
      {
        id: 'a',
        status: 'Disabled',
        filter: { prefix: 'a', allKeys: false, tags: strings, objectSizeGreaterThan: 1, objectSizeLessThan: 9 },
        expiration: { days: 1 },
      },
      { expiration: { date: '2030-01-01T00:00:00Z' }, noncurrentVersionExpiration: { noncurrentDays: 1, newerNoncurrentVersions: 1 } },
      { expiration: { expiredObjectDeleteMarker: true }, abortIncompleteMultipartUpload: { daysAfterInitiation: 1 } },
    ],
    policy: { Version: '2012-10-17', Statement: [{ ...statement, Principal: '*' }] },
    cors: [{ id: 'a', allowedOrigins: ['*'], allowedMethods: ['GET'], allowedHeaders: ['*'], exposeHeaders: ['ETag'], maxAgeSeconds: 1 }],
    remote: {
      name: 'absent',
      bucket: 'corp',
      prefix: 'a/',
      allKeys: false,
      mode: 'WriteBack',
      deletes: 'Mirror',
      maxBytes: '1Gi',
      maxPendingBytes: '1Gi',
      syncInterval: '1h',
      uploadLast: ['a'],
      pins: ['a'],
      guard: 'All',
      eviction: 'KeepCached',
      proof: 'Download',
      remoteExpirations: [{ prefix: 'logs/', allKeys: false, days: 30 }],
    },
    deletionPolicy: 'Delete',
    tags: strings,
    omittedSettings: 'Remove',
  },
  { tags: {} },
  { versioning: 'Enabled', objectLock: { mode: 'GOVERNANCE', days: 1 } },
  { objectLock: { mode: 'GOVERNANCE', years: 1 } },
];

export const USER_SAMPLES: readonly object[] = [
  {
    buckets: [{ name: 'sample-0', access: 'ReadOnly' }],
    policies: [{ Version: '2012-10-17', Statement: [statement] }],
    rateLimit: { requestsPerSecond: 10, bytesPerSecond: 65_536 },
    secretName: 'other',
    keys: { rotation: 'a', gracePeriodSeconds: 0 },
  },
];
