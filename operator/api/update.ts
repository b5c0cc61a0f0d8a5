/** Availability requirements and timeouts for rolling restarts and node drains. */
import { Type } from 'typebox';
import type { Keep } from '../../node/layout/safety.ts';
import { Resources, Strings } from './pod.ts';
import { MAX_NODES } from './pool.ts';

const closed = { additionalProperties: false } as const;

export const Update = Type.Object(
  {
    type: Type.Enum(['Rolling', 'OnApproval'], {
      default: 'Rolling',
      description: '`Rolling`: nodes restart automatically. `OnApproval`: each rollout waits for an annotation.',
    }),
    availability: Type.Enum(['Writable', 'Readable', 'KeepWritable', 'KeepReadable'], {
      default: 'KeepWritable',
      description: 'Quorum to keep during a restart: `Writable` or `Readable`. `KeepWritable` and `KeepReadable` are synonyms.',
    }),
    maxUnavailable: Type.Optional(
      Type.Unsafe<number | string>({
        anyOf: [
          { type: 'integer', minimum: 1, maximum: MAX_NODES },
          { type: 'string', pattern: '^(100|[1-9][0-9]?)%$' },
        ],
        expected: `an integer from 1 to ${MAX_NODES}, or a percentage from 1% to 100%`,
        description:
          'Maximum number of nodes that restart at once, or a percentage of all nodes, rounded up. Nodes that are down for other reasons ' +
          'do not count. Nodes that share an erasure set never restart together. Defaults to `100%`.',
      }),
    ),
    minReadySeconds: Type.Integer({
      minimum: 0,
      maximum: 3600,
      default: 30,
      description: 'How long restarted nodes must have been ready before the next ones restart. Twice as long for the first node.',
    }),
    progressDeadlineSeconds: Type.Integer({
      minimum: 10,
      maximum: 86400,
      default: 900,
      description:
        'A change that makes no progress for this long is `Stalled`. A new cluster enters service without members that ' +
        'never started once no other member has become ready for this long.',
    }),
  },
  { ...closed, default: {} },
);

/** The quorum that erasure sets must keep while members are down. */
export function keepOf({ availability }: Type.Static<typeof Update>): Keep {
  return availability.endsWith('Readable') ? 'Readable' : 'Writable';
}

/** How many of a cluster's nodes may restart at once. */
export function maxRestarting({ maxUnavailable = '100%' }: Type.Static<typeof Update>, nodes: number): number {
  return typeof maxUnavailable === 'number' ? maxUnavailable : Math.ceil((Number.parseInt(maxUnavailable, 10) * nodes) / 100);
}

/** Those that remove nodes regardless of a PodDisruptionBudget (plan/health/platforms.ts). */
const PLATFORMS = ['GKE', 'EKS', 'EKSAutoMode', 'AKS', 'Karpenter', 'CoreWeave', 'Other', 'Spot'] as const;
export type NodePlatform = (typeof PLATFORMS)[number];

export const Disruption = Type.Object(
  {
    guard: Type.Boolean({
      default: true,
      description: 'Blocks a node drain, with PodDisruptionBudgets, until every erasure set tolerates it.',
    }),
    keep: Type.Enum(['Writable', 'Readable'], {
      default: 'Writable',
      description: 'Quorum to keep during node drains: `Writable` (reads and writes) or `Readable` (reads only).',
    }),
    maxUnavailableNodes: Type.Integer({
      minimum: 1,
      maximum: 128,
      default: 1,
      description: 'Maximum number of nodes with shared erasure sets that may be drained at once. Capped at what the sets tolerate.',
    }),
    acknowledgedPlatforms: Type.Optional(
      Type.Array(Type.Enum([...PLATFORMS]), {
        maxItems: PLATFORMS.length,
        description:
          'Platforms that can remove nodes regardless of the budgets, and for which you have taken precautions or accept the risk: ' +
          '`GKE`, `EKS`, `EKSAutoMode`, `AKS`, `Karpenter`, `CoreWeave`, `Other` (any other cloud, and Cluster API), `Spot`. ' +
          'Nodes of a platform that is not listed get no new members, and a cluster that has members there is `Stalled`.',
      }),
    ),
    guardPod: Type.Optional(
      Type.Object(
        {
          resources: Type.Optional(Resources('Requests and limits of guard pods. Defaults: 1m and 48Mi, limited to 100m and 96Mi.')),
          labels: Type.Optional(Strings(32, 'Labels of guard pods, in addition to `pod.labels`.')),
          annotations: Type.Optional(Strings(32, 'Annotations of guard pods. They can override those that keep autoscalers away.')),
        },
        closed,
      ),
    ),
  },
  { ...closed, default: {} },
);
