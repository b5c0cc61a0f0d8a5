/**
 * A pool: nodes with identical drives, which form erasure sets of the same size and parity.
 *
 * Most fields are immutable, because data placement depends on them. rules.ts enforces that.
 */
import { Type } from 'typebox';
import { LabelSelector } from './label-selector.ts';

const closed = { additionalProperties: false } as const;

/** In all pools of a cluster together. */
export const MAX_NODES = 256;

export const NodeName = Type.String({
  pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$',
  maxLength: 253,
  expected: 'the name of a node',
});

const PoolNodes = Type.Object(
  {
    count: Type.Integer({ minimum: 1, maximum: MAX_NODES, description: 'Number of nodes in the pool. Immutable.' }),
    gpu: Type.Enum(['Require', 'Ignore'], {
      default: 'Require',
      description: '`Require`: only nodes with a GPU are eligible. `Ignore`: GPUs are not considered.',
    }),
    rdma: Type.Enum(['Require', 'Prefer', 'Ignore'], {
      default: 'Prefer',
      description: '`Require`: only nodes with RDMA are eligible. `Prefer`: they are selected first. `Ignore`: RDMA is not considered.',
    }),
    selector: Type.Optional(LabelSelector('Label selector for eligible nodes. Cannot be combined with `names`.')),
    names: Type.Optional(
      Type.Array(NodeName, {
        minItems: 1,
        maxItems: MAX_NODES,
        // The list type enforces unique entries. A CEL rule over this many names would exceed the API server's cost budget.
        'x-kubernetes-list-type': 'set',
        description: 'Explicit node names. Overrides `gpu` and `rdma`. Cannot be combined with `selector`.',
      }),
    ),
    resources: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 316 }), {
        maxItems: 8,
        description: 'Additional resources that an eligible node must have allocatable.',
      }),
    ),
    topologyKey: Type.String({
      minLength: 1,
      maxLength: 316,
      default: 'topology.kubernetes.io/zone',
      description: 'Node label that identifies the failure domain. The slots of an erasure set are spread across its values.',
    }),
  },
  { ...closed, description: 'Node selection. Evaluated once; afterwards `status.members` determines the nodes of the pool.' },
);

const PoolDrives = Type.Object(
  {
    directories: Type.Optional(
      Type.Object(
        {
          parent: Type.String({
            pattern: '^(/[A-Za-z0-9][-._A-Za-z0-9]*)+$',
            maxLength: 256,
            expected: 'an absolute path without "." and ".." parts',
          }),
          names: Type.Array(
            Type.String({
              pattern: '^[A-Za-z0-9][-._A-Za-z0-9]{0,62}$',
              maxLength: 63,
              expected: 'a name without "/" and ".."',
            }),
            { minItems: 1, maxItems: 64 },
          ),
          mountCheck: Type.Enum(['Strict', 'Directory'], {
            default: 'Strict',
            description: '`Strict`: each directory must be an XFS or ext4 mount point. `Directory`: any directory, for evaluation.',
          }),
        },
        {
          ...closed,
          description: 'Directory drives: each of `names` under `parent`. Cannot be combined with `devices`. The paths are immutable.',
        },
      ),
    ),
    devices: Type.Optional(
      Type.Object(
        {
          paths: Type.Array(
            Type.String({
              pattern: '^/dev(/[A-Za-z0-9][-._:+A-Za-z0-9]*)+$',
              maxLength: 256,
              expected: 'a path below /dev',
            }),
            { minItems: 1, maxItems: 64 },
          ),
        },
        { ...closed, description: 'Raw block devices, listed in `paths`. Storage pods run privileged. Immutable.' },
      ),
    ),
    spares: Type.Optional(
      Type.Array(
        Type.String({
          pattern: '^([A-Za-z0-9][-._A-Za-z0-9]{0,62}|/dev(/[A-Za-z0-9][-._:+A-Za-z0-9]*)+)$',
          maxLength: 256,
          expected: 'a name without "/" and "..", or a path below /dev',
        }),
        {
          maxItems: 8,
          description:
            'Blank drives that replace a failed drive of their node: names under `directories.parent`, or device paths. ' +
            'Keep an entry once a spare has been used.',
        },
      ),
    ),
    adoptBlank: Type.Boolean({
      default: true,
      description: 'Whether a blank drive at the path of a lost one automatically replaces it and is healed. If false, it is rejected.',
    }),
  },
  { ...closed, description: 'Drives of each node in the pool.' },
);

export const Pool = Type.Object(
  {
    name: Type.String({
      pattern: '^[a-z]([-a-z0-9]{0,18}[a-z0-9])?$',
      maxLength: 20,
      expected: 'a lower-case name of at most 20 letters, digits and "-"',
      description: 'Name of the pool, used in pod names. Immutable.',
    }),
    nodes: PoolNodes,
    drives: PoolDrives,
    erasure: Type.Optional(
      Type.Object(
        {
          setSize: Type.Integer({
            minimum: 2,
            maximum: 16,
            description: 'Number of data plus parity shards per erasure set. Must divide the number of drives in the pool.',
          }),
          parity: Type.Integer({ minimum: 1, maximum: 15, description: 'Number of parity shards: how many shards an object can lose.' }),
          writeQuorum: Type.Optional(
            Type.Enum(['Default', 'Minimal'], {
              description:
                'With `Minimal`, a write needs only one drive more than there are data shards, and a majority. Writes then tolerate more ' +
                'failures, but a new object may survive the loss of only one drive until it is healed. No effect below parity 4.',
            }),
          ),
        },
        {
          ...closed,
          description:
            'Erasure coding. Defaults to the lowest parity that keeps write quorum with one node down, or to 4 in sets of 12 or more ' +
            'drives on 16 or more nodes. Immutable.',
        },
      ),
    ),
    weight: Type.Integer({
      minimum: 0,
      maximum: 1_000_000,
      default: 100,
      description:
        "Placement weight of each of the pool's sets, relative to other pools. For a pool that is added later, it is scaled by the " +
        'capacity of its sets. Immutable.',
    }),
    decommission: Type.Optional(
      Type.Boolean({
        description: 'Moves all objects to the other pools, then removes the pods of this pool. Cannot be unset once objects are moving.',
      }),
    ),
  },
  closed,
);

export type PoolSpec = Type.Static<typeof Pool>;
