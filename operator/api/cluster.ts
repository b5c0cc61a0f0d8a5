/**
 * The OpenLakeCluster resource: its spec, and the object around it.
 *
 * The schema is the single source for each field's type, bounds, default and description. The TypeScript types, the CRD, the reference page
 * (crd.ts) and validation (validate.ts) derive from it. Validation fills in defaults, so a field with a default is never undefined.
 */

import { Type } from 'typebox';
import { Console } from './console.ts';
import { Encryption } from './encryption.ts';
import { LabelSelector } from './label-selector.ts';
import { PodSettings } from './pod.ts';
import { Pool } from './pool.ts';
import { SIZE_PATTERN } from './quantity.ts';
import { ClusterRateLimits } from './rate-limit.ts';
import { Rebalance } from './rebalance.ts';
import { Remotes } from './remotes.ts';
import { Replacement } from './replacement.ts';
import { Network, Service } from './service.ts';
import { StatusSchema } from './status.ts';
import { Tls } from './tls.ts';
import { guarded, refusesNull } from './unknown-fields.ts';
import { Disruption, Update } from './update.ts';

export const GROUP = 'openlake.dev';
export const VERSION = 'v1alpha1';
export const KIND = 'OpenLakeCluster';
export const PLURAL = 'openlakeclusters';

const closed = { additionalProperties: false } as const;

const Image = Type.Object(
  {
    repository: Type.String({
      pattern: '^[a-z0-9]([-a-z0-9._/:]{0,253}[a-z0-9])?$',
      maxLength: 255,
      // A name without a registry would resolve to Docker Hub, where anyone can register it. Names under `.invalid` never resolve.
      default: 'your-registry.invalid/openlake/node',
      expected: 'an image repository',
      description: 'Repository of the node image. A default under `.invalid` is a placeholder, which `push.sh` of a release replaces.',
    }),
    digest: Type.Optional(
      Type.String({
        pattern: '^sha256:[0-9a-f]{64}$',
        maxLength: 71,
        expected: 'sha256: and 64 hex digits',
        description: 'Image digest. If set, it selects the image instead of the tag in `version`.',
      }),
    ),
    pullPolicy: Type.Enum(['Always', 'IfNotPresent', 'Never'], {
      default: 'IfNotPresent',
      description: 'Image pull policy: `Always`, `IfNotPresent` or `Never`.',
    }),
    pullSecrets: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 253 }), {
        maxItems: 8,
        description: 'Names of image pull Secrets, for a private registry.',
      }),
    ),
  },
  { ...closed, default: {} },
);

const Io = Type.Object(
  {
    engine: Type.Enum(['Auto', 'Uring', 'Poll'], {
      default: 'Auto',
      description: 'I/O engine: `Uring` (io_uring), `Poll` (epoll), or `Auto` (io_uring if it is available, otherwise epoll).',
    }),
    cores: Type.Unsafe<'Auto' | number>({
      anyOf: [
        { type: 'string', const: 'Auto' },
        { type: 'integer', minimum: 1, maximum: 256 },
      ],
      default: 'Auto',
      description: 'Data plane threads per node. `Auto`: two per drive, from 4 to 32, and at most one per CPU of the pod.',
    }),
    numaAffinity: Type.Optional(
      Type.Boolean({
        nodeKey: 'io.numa_affinity',
        description: 'Keeps each data plane thread on the NUMA node of its drives or of a NIC. Defaults to true.',
      }),
    ),
    memory: Type.String({
      pattern: SIZE_PATTERN,
      maxLength: 20,
      default: '8Gi',
      expected: 'a size such as 8Gi, 512MiB, 8GB or a number in quotes',
      description: "Memory budget of a node's data plane. At least 64Mi.",
    }),
    spareDelaySeconds: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 604_800,
        nodeKey: 'io.spare_delay_ms',
        description: 'How long a drive must be failed or missing before a spare drive replaces it. Defaults to 600.',
      }),
    ),
    cacheBytesPerDay: Type.Optional(
      Type.String({
        pattern: SIZE_PATTERN,
        maxLength: 20,
        nodeKey: 'io.cache_bytes_per_day',
        expected: 'a size such as 4TB, 2Ti or a number in quotes',
        description:
          'Bytes that cache buckets may write to each drive in a day, such as `4TB`, or `"0"` for no limit. ' +
          'Defaults to half of its capacity, and at least 500 GB.',
      }),
    ),
    discard: Type.Optional(
      Type.Enum(['Auto', 'Always', 'Never'], {
        nodeKey: 'io.discard',
        description:
          'Which drives discard (TRIM) their free space. `Auto`, the default: raw devices. `Always`: also directories, whose files ' +
          'then no longer reserve it. `Never`: none.',
      }),
    ),
    discardBytesPerSecond: Type.Optional(
      Type.String({
        pattern: SIZE_PATTERN,
        maxLength: 20,
        nodeKey: 'io.discard_bytes_per_second',
        expected: 'a size such as 256Mi, 1GB or a number in quotes',
        description: 'Bytes that each drive may discard in a second. Defaults to `1Gi`; `"0"` means no limit.',
      }),
    ),
  },
  { ...closed, default: {} },
);

const RESOURCE_NAME = '[a-z0-9][-a-z0-9.]{0,126}/[A-Za-z0-9][-._A-Za-z0-9]{0,126}';

/** The number of RDMA resources that one pod can request. */
export const MAX_RAILS = 16;

const Transport = Type.Object(
  {
    rdma: Type.Object(
      {
        resource: Type.String({
          pattern: `^(None|Auto|${RESOURCE_NAME})$`,
          maxLength: 255,
          // A pod that requests a device cannot start while the plugin advertises none.
          default: 'None',
          expected: 'None, Auto or the name of a resource such as rdma/hca_shared_devices_a',
          description:
            'Device plugin resource that pods request for RDMA, or `None`. `Auto`: the shared RDMA resources that all members of a ' +
            'pool advertised when they were selected.',
        }),
        resources: Type.Optional(
          Type.Array(
            Type.String({ pattern: `^${RESOURCE_NAME}$`, maxLength: 255, expected: 'the name of a resource such as rdma/rail0' }),
            {
              minItems: 1,
              maxItems: MAX_RAILS,
              'x-kubernetes-list-type': 'set',
              description: 'Several device plugin resources that pods request, such as one per rail. Cannot be combined with `resource`.',
            },
          ),
        ),
        count: Type.Integer({ minimum: 1, maximum: 64, default: 1, description: 'Quantity of each resource that a pod requests.' }),
      },
      { ...closed, default: {} },
    ),
  },
  { ...closed, default: {} },
);

const SecretReference = Type.Object(
  {
    secretRef: Type.Object(
      {
        name: Type.String({ minLength: 1, maxLength: 253 }),
        accessKeyKey: Type.String({ minLength: 1, maxLength: 253, default: 'accessKey' }),
        secretKeyKey: Type.String({ minLength: 1, maxLength: 253, default: 'secretKey' }),
      },
      closed,
    ),
  },
  closed,
);

export const SpecSchema = Type.Object(
  {
    version: Type.String({
      pattern: '^[0-9]{1,4}\\.[0-9]{1,4}\\.[0-9]{1,4}(-[a-z0-9.]{1,32})?$',
      maxLength: 48,
      expected: 'a release as 1.2.0',
      description: 'Release of the storage nodes, used as the tag of the node image. Changing it starts a rolling upgrade.',
    }),
    image: Image,
    paused: Type.Boolean({ default: false, description: 'Pauses reconciliation: the operator updates only the status.' }),
    region: Type.String({
      pattern: '^[a-z0-9][-a-z0-9]{0,62}$',
      maxLength: 63,
      default: 'us-east-1',
      expected: 'a region name such as us-east-1',
      description: 'S3 region that the cluster reports to clients. Immutable.',
    }),
    adopt: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{32}$',
        maxLength: 32,
        expected: 'a cluster id of 32 hex digits',
        description: 'ID of an existing cluster (`status.clusterId`) whose drives this resource adopts, with their data.',
      }),
    ),
    pools: Type.Array(Pool, {
      minItems: 1,
      maxItems: 16,
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['name'],
      description:
        '1 to 16 pools of nodes with identical drives. Append a pool to expand the cluster. Remove one only after it is decommissioned.',
    }),
    rebalance: Type.Optional(Rebalance),
    writeOff: Type.Optional(
      Type.Object(
        {
          sets: Type.Array(Type.Integer({ minimum: 0, maximum: 65535 }), { minItems: 1, maxItems: 4096, description: 'IDs of the sets.' }),
          confirmation: Type.String({
            pattern: '^[0-9a-f]{16}$',
            maxLength: 16,
            expected: 'the 16 hex digits that `openlake write-off` prints',
            description: 'Printed by `openlake write-off`. Valid only for these sets and the current layout.',
          }),
        },
        { ...closed, description: 'Removes permanently lost erasure sets, with all their objects. Cannot be undone.' },
      ),
    ),
    transport: Transport,
    io: Io,
    network: Network,
    tls: Tls,
    credentials: Type.Object(
      {
        root: Type.Optional(
          Type.Array(SecretReference, {
            minItems: 1,
            maxItems: 2,
            description: 'One or two Secrets with root credentials. Both are valid, which allows rotation. If unset, one is generated.',
          }),
        ),
      },
      { ...closed, default: {} },
    ),
    allowedNamespaces: Type.Object(
      {
        from: Type.Enum(['Same', 'All', 'Selector'], {
          default: 'Same',
          description: 'Namespaces that may create buckets and users in this cluster: `Same` (its own), `All`, or `Selector`.',
        }),
        selector: Type.Optional(LabelSelector('Label selector for namespaces. Used with `from: Selector`.', guarded, refusesNull)),
        complianceLock: Type.Optional(
          Type.Enum(['Allow', 'Deny'], {
            ...refusesNull,
            description:
              'Whether other namespaces may use Object Lock in COMPLIANCE mode, which no administrator can override. Defaults to ' +
              '`Allow`. `Deny` does not remove a default retention that a bucket already has.',
          }),
        ),
      },
      { ...guarded, default: {} },
    ),
    rateLimits: Type.Optional(ClusterRateLimits),
    encryption: Encryption,
    remotes: Type.Optional(Remotes),
    service: Service,
    console: Console,
    pod: PodSettings,
    update: Update,
    disruption: Disruption,
    replacement: Type.Optional(Replacement),
  },
  closed,
);

export type ClusterSpec = Type.Static<typeof SpecSchema>;

export const ClusterSchema = Type.Object(
  {
    apiVersion: Type.Enum([`${GROUP}/${VERSION}`]),
    kind: Type.Enum([KIND]),
    metadata: Type.Object({
      name: Type.String({
        pattern: '^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$',
        maxLength: 40,
        expected: 'a lower-case name of at most 40 letters, digits and "-"',
      }),
      namespace: Type.String({ maxLength: 63, default: 'default' }),
      generation: Type.Optional(Type.Integer()),
      uid: Type.Optional(Type.String()),
    }),
    spec: SpecSchema,
    status: Type.Optional(StatusSchema),
  },
  closed,
);

export type OpenLakeCluster = Type.Static<typeof ClusterSchema>;
