/**
 * The OpenLakeCluster resource: its spec, and the object around it.
 *
 * Everything about a field stands in its schema: type, bounds, default and what it means. TypeScript types, the CRD, the page of fields
 * (crd.ts) and the checks (validate.ts) follow from it. Validation fills in defaults, so in the types a field with a default is never
 * absent.
 */

import { Type } from 'typebox';
import { Encryption } from './encryption.ts';
import { LabelSelector } from './label-selector.ts';
import { PodSettings } from './pod.ts';
import { Pool } from './pool.ts';
import { SIZE_PATTERN } from './quantity.ts';
import { Network, Service } from './service.ts';
import { StatusSchema } from './status.ts';
import { Tls } from './tls.ts';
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
      // A name without a registry would be one on Docker Hub, which anybody can register. Names below `.invalid` never exist.
      default: 'your-registry.invalid/openlake/node',
      expected: 'an image repository',
      description: 'Where you pushed the node image. The default leads nowhere, as no image is published.',
    }),
    digest: Type.Optional(
      Type.String({
        pattern: '^sha256:[0-9a-f]{64}$',
        maxLength: 71,
        expected: 'sha256: and 64 hex digits',
        description: 'Selects the image, instead of the version as its tag.',
      }),
    ),
    pullPolicy: Type.Enum(['Always', 'IfNotPresent', 'Never'], {
      default: 'IfNotPresent',
      description: '`Always`, `IfNotPresent` or `Never`.',
    }),
    pullSecrets: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 253 }), {
        maxItems: 8,
        description: 'Names of Secrets, for a registry that needs a login.',
      }),
    ),
  },
  { ...closed, default: {} },
);

const Io = Type.Object(
  {
    engine: Type.Enum(['Auto', 'Uring', 'Poll'], {
      default: 'Auto',
      description:
        'How nodes read, write and send: with io_uring (`Uring`), with epoll (`Poll`), or with io_uring where it works (`Auto`).',
    }),
    cores: Type.Unsafe<'Auto' | number>({
      anyOf: [
        { type: 'string', const: 'Auto' },
        { type: 'integer', minimum: 1, maximum: 256 },
      ],
      default: 'Auto',
      description: 'Data-plane threads of a node. `Auto`: two for each drive, from 4 to 32, and at most one for each core of the pod.',
    }),
    memory: Type.String({
      pattern: SIZE_PATTERN,
      maxLength: 20,
      default: '8Gi',
      expected: 'a size such as 8Gi, 512MiB, 8GB or a number in quotes',
      description: "Memory of a node's data plane, at least 64Mi.",
    }),
  },
  { ...closed, default: {} },
);

const Transport = Type.Object(
  {
    rdma: Type.Object(
      {
        resource: Type.String({
          pattern: '^(None|Auto|[a-z0-9][-a-z0-9.]{0,126}/[A-Za-z0-9][-._A-Za-z0-9]{0,126})$',
          maxLength: 255,
          // A pod that asks for a device can't start while the plugin has none.
          default: 'None',
          expected: 'None, Auto or the name of a resource such as rdma/hca_shared_devices_a',
          description:
            'Device-plugin resource that pods ask for, to use RDMA. `Auto`: the `rdma/` resource that all members of a pool offered when they ' +
            'were chosen, if there is exactly one.',
        }),
        count: Type.Integer({ minimum: 1, maximum: 64, default: 1, description: 'How many of that resource a pod asks for.' }),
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
      description: 'Release of the nodes, which is the tag of their image.',
    }),
    image: Image,
    paused: Type.Boolean({ default: false, description: 'Only observe and report. The operator writes nothing but the status.' }),
    region: Type.String({
      pattern: '^[a-z0-9][-a-z0-9]{0,62}$',
      maxLength: 63,
      default: 'us-east-1',
      expected: 'a region name such as us-east-1',
      description: 'Region that S3 clients are told. Immutable.',
    }),
    adopt: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{32}$',
        maxLength: 32,
        expected: 'a cluster id of 32 hex digits',
        description: 'Id of a cluster whose drives hold data already, to serve that data with this resource.',
      }),
    ),
    pools: Type.Array(Pool, {
      minItems: 1,
      maxItems: 16,
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['name'],
      description: 'Nodes with equal drives, in 1 to 16 pools. All are there from the start: a pool that is added later is not used.',
    }),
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
            description: 'One or two Secrets with root keys. Both are valid, so that keys can be replaced. If absent, one is generated.',
          }),
        ),
      },
      { ...closed, default: {} },
    ),
    allowedNamespaces: Type.Object(
      {
        from: Type.Enum(['Same', 'All', 'Selector'], {
          default: 'Same',
          description:
            'Namespaces whose buckets and users may be in this cluster. `Same`: only its own. `Selector`: ' +
            'those with the labels of `selector`.',
        }),
        selector: Type.Optional(LabelSelector('Labels of namespaces, with `from: Selector`.')),
        complianceLock: Type.Optional(
          Type.Enum(['Allow', 'Deny'], {
            description:
              'Whether other namespaces may lock objects in COMPLIANCE mode, which no administrator can undo. If absent, `Allow`. With `Deny`, ' +
              'a bucket keeps a default retention that it has.',
          }),
        ),
      },
      { ...closed, default: {} },
    ),
    encryption: Encryption,
    service: Service,
    pod: PodSettings,
    update: Update,
    disruption: Disruption,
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
