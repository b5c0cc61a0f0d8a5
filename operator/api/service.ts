/** How clients and nodes reach a cluster: the ports of its nodes, and the Service for S3 clients. */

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
      description: "Use the host's network. Must be true, as nodes listen at the addresses of their hosts.",
    }),
    s3Port: Port(9000, 'Port of a node for S3 clients.'),
    peerPort: Port(9001, 'Port of a node for other nodes. Immutable.'),
    adminPort: Port(9002, 'Port of a node for its admin API, probes and metrics.'),
    rdma: Type.Enum(['Auto', 'Off', 'Required'], {
      default: 'Auto',
      description:
        'Whether nodes move objects into and out of memory that clients registered. `Auto`: where libfabric is there, as in the image. ' +
        '`Required`: a node does not start without a card for it, and uses no TCP instead.',
    }),
    rdmaDevices: Type.Optional(
      Type.Array(
        Type.String({ pattern: '^[A-Za-z0-9][-A-Za-z0-9._]{0,62}$', maxLength: 63, expected: 'the name of a device or interface' }),
        {
          minItems: 1,
          maxItems: 64,
          description:
            'Devices or network interfaces that may be used for that, such as `mlx5_0`. Without it, whichever leads to a client.',
        },
      ),
    ),
    rdmaClientNetworks: Type.Optional(
      Type.Array(Type.String({ pattern: CIDR_PATTERN, maxLength: 43, expected: 'a CIDR range such as 10.2.0.0/16' }), {
        minItems: 1,
        maxItems: 64,
        description: 'CIDR ranges of the RDMA clients that nodes may connect to, such as `10.2.0.0/16`. Without it, any address.',
      }),
    ),
    receiveWindow: Type.Optional(
      Type.String({
        pattern: SIZE_PATTERN,
        maxLength: 20,
        expected: 'a size such as 16Mi or 1GB',
        description: 'What other nodes may have under way to a node at once, such as `16Mi`. Without it, as much as keeps its port busy.',
      }),
    ),
    rdmaLinks: Type.Enum(['Auto', 'Off', 'Always'], {
      default: 'Auto',
      description:
        'Whether large messages between nodes go by RDMA, which encrypts nothing. `Auto`: where nodes have a device and no TLS between ' +
        'them. `Always`: beside TLS too.',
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
        '`Cluster`: clients reach the storage node on their own machine while it serves (Kubernetes 1.34 or newer), else any other. ' +
        '`Local`: only the one on their own machine, and none while it restarts.',
    }),
    annotations: Type.Optional(Strings(32, 'Annotations of the Service for S3 clients.')),
    loadBalancerClass: Type.Optional(
      Type.String({ minLength: 1, maxLength: 253, description: 'Load balancer class of the Service for S3 clients.' }),
    ),
    domains: Type.Optional(
      Type.Array(Type.String({ pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$', maxLength: 253, expected: 'a lower-case DNS name' }), {
        maxItems: 16,
        description:
          'DNS names under which clients may name the bucket by the host, as `BUCKET.s3.example.com`. If absent, they name it by the path.',
      }),
    ),
    accessLog: Type.Enum(['Off', 'Changes', 'All'], {
      default: 'Off',
      description:
        'Which S3 requests get a line of JSON in the output of the pod that served them. `Changes`: those that change buckets, their ' +
        'settings, or users and their keys.',
    }),
    accessLogBucket: Type.Optional(
      Type.String({
        pattern: LOG_BUCKET_PATTERN,
        maxLength: 576,
        expected: 'BUCKET or BUCKET/PREFIX',
        description: 'Where these lines are delivered too: `BUCKET`, or `BUCKET/PREFIX`. If absent, nowhere.',
      }),
    ),
    logDeliverySeconds: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 86_400,
        description:
          'How long a node gathers lines before it writes them into a bucket; also of the logs that buckets ask for. If absent, 60.',
      }),
    ),
    websiteDomains: Type.Optional(
      Type.Array(Type.String({ pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$', maxLength: 253, expected: 'a lower-case DNS name' }), {
        maxItems: 16,
        description: 'DNS names under which buckets are websites, as `http://BUCKET.web.example.com:9000/`. If absent, none is.',
      }),
    ),
  },
  { ...closed, default: {} },
);
