/** Network settings: the ports of the nodes, RDMA, and the Service for S3 clients. */

import { Type } from 'typebox';
import { CIDR_PATTERN, LOG_BUCKET_PATTERN } from '../../node/config/defaults.ts';
import { Strings } from './pod.ts';
import { SIZE_PATTERN } from './quantity.ts';

const closed = { additionalProperties: false } as const;

const Port = (port: number, description: string) => Type.Integer({ minimum: 1, maximum: 65535, default: port, description });

export const Network = Type.Object(
  {
    host: Type.Boolean({
      default: true,
      description: 'Whether pods use the host network. Must be true, because nodes listen on their host addresses.',
    }),
    s3Port: Port(9000, 'Port of the S3 API.'),
    peerPort: Port(9001, 'Port for traffic between nodes. Immutable.'),
    adminPort: Port(9002, 'Port of the admin API, probes and metrics.'),
    storageNetworks: Type.Optional(
      Type.Array(Type.String({ pattern: CIDR_PATTERN, maxLength: 43, expected: 'a CIDR range such as 10.2.0.0/16' }), {
        minItems: 1,
        maxItems: 64,
        nodeKey: 'network.storage_networks',
        description:
          "CIDR ranges of the storage network, such as `10.2.0.0/16`. Peers, OpenLake's clients and the Service `NAME-storage` use each " +
          "node's address there instead of its InternalIP. A change restarts no pod.",
      }),
    ),
    rdma: Type.Enum(['Auto', 'Off', 'Required'], {
      default: 'Auto',
      nodeKey: 'network.rdma',
      description:
        'S3 over RDMA, to and from memory that clients register. `Auto`: enabled if libfabric is installed, as in the image. ' +
        '`Required`: a node does not start without an RDMA NIC, and does not fall back to TCP. `Off`: disabled.',
    }),
    rdmaDevices: Type.Optional(
      Type.Array(
        Type.String({ pattern: '^[A-Za-z0-9][-A-Za-z0-9._]{0,62}$', maxLength: 63, expected: 'the name of a device or interface' }),
        {
          minItems: 1,
          maxItems: 64,
          nodeKey: 'network.rdma_devices',
          description:
            'RDMA devices or network interfaces to use, such as `mlx5_0`. They share the load whatever their speed. Defaults to the fastest that reach the client or node.',
        },
      ),
    ),
    rdmaClientNetworks: Type.Optional(
      Type.Array(Type.String({ pattern: CIDR_PATTERN, maxLength: 43, expected: 'a CIDR range such as 10.2.0.0/16' }), {
        minItems: 1,
        maxItems: 64,
        nodeKey: 'network.rdma_client_networks',
        description:
          'CIDR ranges of the RDMA clients that nodes may connect to, such as `10.2.0.0/16`. Defaults to loopback addresses if ' +
          '`status.tlsDefault` is set, as for every new cluster, and otherwise to any address.',
      }),
    ),
    rdmaClientNetworksTrusted: Type.Optional(
      Type.Boolean({
        nodeKey: 'network.rdma_client_networks_trusted',
        description:
          'Whether clients of an HTTPS endpoint use RDMA by default from `rdmaClientNetworks`, which must be set. Their object data ' +
          'then crosses these networks unencrypted. Policies that require TLS still apply. Defaults to `false`.',
      }),
    ),
    rdmaTrafficClass: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 255,
        nodeKey: 'network.rdma_traffic_class',
        description:
          "RoCE traffic class that `openlake fabric check` expects as each host's default: four times the DSCP, plus the ECN bits, such " +
          'as 106. It does not set the class.',
      }),
    ),
    receiveWindow: Type.Optional(
      Type.String({
        pattern: SIZE_PATTERN,
        maxLength: 20,
        expected: 'a size such as 16Mi or 1GB',
        nodeKey: 'network.receive_window_bytes',
        description: 'Maximum bytes in flight to a node from its peers, such as `16Mi`. Defaults to enough to saturate its link.',
      }),
    ),
    rdmaLinks: Type.Enum(['Auto', 'Off', 'Always'], {
      default: 'Auto',
      nodeKey: 'network.rdma_links',
      description:
        'Whether large messages between nodes use RDMA, which mTLS encrypts. `Auto`: if nodes have an RDMA device. `Always`: also ' +
        'without one. `Off`: never.',
    }),
  },
  { ...closed, default: {} },
);

export const Service = Type.Object(
  {
    type: Type.Enum(['ClusterIP', 'NodePort', 'LoadBalancer'], {
      default: 'ClusterIP',
      description: 'Type of the Service for S3 clients: `ClusterIP`, `NodePort` or `LoadBalancer`.',
    }),
    internalTrafficPolicy: Type.Enum(['Local', 'Cluster'], {
      default: 'Cluster',
      description:
        '`Cluster`: clients prefer the storage node on their own host (Kubernetes 1.34 or newer) and fall back to any other. ' +
        '`Local`: clients use only the node on their own host, and have no endpoint while it restarts.',
    }),
    annotations: Type.Optional(Strings(32, 'Annotations of the Service for S3 clients.')),
    loadBalancerClass: Type.Optional(
      Type.String({ minLength: 1, maxLength: 253, description: 'Load balancer class of the Service for S3 clients.' }),
    ),
    domains: Type.Optional(
      Type.Array(Type.String({ pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$', maxLength: 253, expected: 'a lower-case DNS name' }), {
        maxItems: 16,
        nodeKey: 's3.domains',
        description: 'Domains for virtual-hosted-style requests, such as `BUCKET.s3.example.com`. If unset, only path-style works.',
      }),
    ),
    maxConnections: Type.Optional(
      Type.Integer({
        minimum: 16,
        maximum: 1_000_000,
        nodeKey: 'limits.max_connections',
        description:
          'Maximum number of client connections of each node. An idle one takes about 25 KiB of `io.memory`. Defaults to one for each ' +
          '256 KiB of `io.memory`, from 4,096 to 32,768.',
      }),
    ),
    accessLog: Type.Enum(['Off', 'Changes', 'All'], {
      default: 'Off',
      nodeKey: 'log.access_log',
      description:
        'Which S3 requests are logged as JSON to the output of the pod that served them: `Off`, `All`, or `Changes` (changes of ' +
        'buckets, bucket settings, users and access keys).',
    }),
    accessLogBucket: Type.Optional(
      Type.String({
        pattern: LOG_BUCKET_PATTERN,
        maxLength: 576,
        expected: 'BUCKET or BUCKET/PREFIX',
        nodeKey: 'log.access_log_bucket',
        description: 'Bucket that also receives the access log: `BUCKET` or `BUCKET/PREFIX`. If unset, the log is not delivered.',
      }),
    ),
    logDeliverySeconds: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 86_400,
        nodeKey: 'log.delivery_seconds',
        description: 'Interval at which nodes deliver buffered log records to buckets, including server access logs. Defaults to 60.',
      }),
    ),
    bucketMetrics: Type.Optional(
      Type.Boolean({
        nodeKey: 's3.bucket_metrics',
        description:
          'Whether metrics name buckets instead of giving each a pseudonym. Anyone who can reach the admin port can read them. ' +
          'Defaults to `false`. A change restarts no pod.',
      }),
    ),
    userMetrics: Type.Optional(
      Type.Boolean({
        nodeKey: 's3.user_metrics',
        description:
          'Whether the metrics of each node name its 20 busiest users and roles. Anyone who can reach the admin port can read them. ' +
          'Defaults to `false`. A change restarts no pod.',
      }),
    ),
    websiteDomains: Type.Optional(
      Type.Array(Type.String({ pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$', maxLength: 253, expected: 'a lower-case DNS name' }), {
        maxItems: 16,
        nodeKey: 's3.website_domains',
        description: 'Domains for static website hosting, such as `http://BUCKET.web.example.com:9000/`. If unset, it is disabled.',
      }),
    ),
  },
  { ...closed, default: {} },
);
