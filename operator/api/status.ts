/**
 * The status of an OpenLakeCluster: permanent decisions (ID, members, layout, bootstrap) and the latest observations (sets, conditions).
 */
import { Type } from 'typebox';
import { MAX_MOVES } from '../../node/layout/moves.ts';
import { MAX_UNRESTRICTED_ROLES } from '../../node/text/unrestricted-roles.ts';
import { PoolStatus, RebalanceStatus } from './rebalance.ts';
import { TransferStatus } from './transfers.ts';

const Losses = Type.Object({ drives: Type.Integer(), nodes: Type.Integer() });

export const MAX_PREVIOUS_NODES = 4;
export const MAX_SETS = 4096;

const PreviousNode = Type.Object({
  nodeName: Type.String({ maxLength: 253 }),
  incarnation: Type.Integer({ description: 'Incarnation of the member while it ran on this node.' }),
  replacedAt: Type.String({ maxLength: 40 }),
  online: Type.Boolean({ description: 'Whether the node is Ready. It is fenced either way.' }),
});

const Member = Type.Object({
  id: Type.Integer({ minimum: 0, maximum: 4294967295, description: 'Permanent ID of the member. Never reused.' }),
  pool: Type.String({ maxLength: 20 }),
  nodeName: Type.String({ maxLength: 253 }),
  address: Type.String({ maxLength: 253 }),
  storageAddress: Type.Optional(Type.String({ maxLength: 64, description: 'Address on the storage network that the node last reported.' })),
  zone: Type.String({ maxLength: 253 }),
  joining: Type.Optional(Type.Boolean({ description: 'True until all drives of an added pool serve. Lets it format blank drives.' })),
  incarnation: Type.Optional(Type.Integer({ minimum: 0, description: 'How often the member has moved to another node. Unset means 0.' })),
  previousNodes: Type.Optional(
    Type.Array(PreviousNode, { maxItems: MAX_PREVIOUS_NODES, description: 'The last nodes that were replaced, newest first.' }),
  ),
  backfillPending: Type.Optional(Type.Boolean({ description: 'True from a replacement until the new drives are fully redundant.' })),
  downSince: Type.Optional(Type.String({ maxLength: 40, description: 'Start of the delay before an automatic replacement.' })),
  claimedNode: Type.Optional(Type.String({ maxLength: 253, description: 'Node that the member is about to move to.' })),
  removalMark: Type.Optional(
    Type.String({ maxLength: 253, description: 'How the platform has marked the node for removal. Kept when the Node is deleted.' }),
  ),
  state: Type.Optional(Type.Enum(['Joining', 'Starting', 'Serving', 'CatchingUp', 'Unreachable', 'Maintenance', 'Failed', 'Removed'])),
  reason: Type.Optional(Type.String({ maxLength: 64 })),
  message: Type.Optional(Type.String({ maxLength: 512 })),
  podName: Type.Optional(Type.String({ maxLength: 253 })),
  revision: Type.Optional(Type.String({ maxLength: 64, description: 'Revision of the template that its pod was created from.' })),
  configHash: Type.Optional(Type.String({ maxLength: 64, description: 'Hash of the configuration that the node uses.' })),
  engine: Type.Optional(Type.String({ maxLength: 32 })),
  rdma: Type.Optional(
    Type.String({ maxLength: 256, description: 'Devices used for S3 over RDMA, such as `mlx5_0 (verbs)`, or why there are none.' }),
  ),
  healing: Type.Optional(
    Type.Object(
      {
        drives: Type.Integer(),
        objectsDone: Type.Integer({ description: 'Objects healed since the node process started.' }),
        objectsLeft: Type.Optional(Type.Integer({ description: 'Objects left to heal. Unset until the peers have been queried.' })),
        minutesLeft: Type.Optional(Type.Integer({ description: 'Estimated time left at the current rate. Unset if unknown.' })),
      },
      { description: "Healing progress of the member's drives, rounded to two significant digits." },
    ),
  ),
});

const Restarting = Type.Object({
  id: Type.Integer(),
  drives: Type.Optional(Type.Integer({ description: 'Number of its drives that were serving before the restart.' })),
});

/** The current or most recent rolling restart. */
const Rollout = Type.Object({
  id: Type.String({ maxLength: 64 }),
  done: Type.Integer(),
  total: Type.Integer(),
  cause: Type.Optional(Type.String({ maxLength: 256, description: 'What caused the restart, such as changed spec fields, if known.' })),
  current: Type.Optional(Type.Integer({ description: 'ID of the member that is restarting. Recorded before its pod is deleted.' })),
  currentSince: Type.Optional(Type.String({ maxLength: 40 })),
  currentDrives: Type.Optional(Type.Integer({ description: 'Number of its drives that were serving before the restart.' })),
  concurrent: Type.Optional(Type.Array(Restarting, { maxItems: 256, description: 'The members that are restarting besides `current`.' })),
  first: Type.Optional(Type.Integer({ description: 'ID of the member that was restarted first (the canary).' })),
  blockedReason: Type.Optional(Type.String({ maxLength: 64 })),
  blockedMessage: Type.Optional(Type.String({ maxLength: 512 })),
});

const Appearances = (description: string) => Type.Optional(Type.Array(Type.String({ maxLength: 255 }), { maxItems: 64, description }));

const RdmaReturn = Type.Object({
  nodeName: Type.String({ maxLength: 253 }),
  podUid: Type.Optional(Type.String({ maxLength: 64, description: 'The pod that is to be restarted.' })),
  due: Appearances('Device plugin resources, or the ID of the devices that the node reports, for which the pod is to be restarted.'),
  spent: Appearances('Those that cause no further restart until they appear again.'),
  absentSince: Type.Optional(
    Type.String({ maxLength: 40, format: 'date-time', description: 'Since when the Node has not advertised a spent resource.' }),
  ),
});

const SetAssignment = Type.Object({
  id: Type.Integer({ minimum: 0, maximum: 65535 }),
  pool: Type.String({ maxLength: 20 }),
  data: Type.Integer({ minimum: 1, maximum: 15 }),
  parity: Type.Integer({ minimum: 1, maximum: 15 }),
  writeQuorum: Type.Optional(Type.Integer({ minimum: 2, maximum: 16, description: 'Unset if the set has the default write quorum.' })),
  weight: Type.Integer({ minimum: 0, maximum: 1_000_000 }),
  slots: Type.Array(Type.String({ pattern: '^[0-9]{1,10}/[0-9]{1,2}$', maxLength: 13 }), {
    maxItems: 16,
    description: 'The slots, each as `MEMBER/DRIVE`. The format is compact because there may be thousands.',
  }),
});

const PoolTolerance = Type.Object({
  name: Type.String({ maxLength: 20 }),
  setSize: Type.Integer(),
  parity: Type.Integer(),
  writeQuorum: Type.Integer(),
  readQuorum: Type.Integer(),
  writesLose: Losses,
  readsLose: Losses,
});

export const LayoutSchema = Type.Object({
  epoch: Type.Integer({ minimum: 1, maximum: 4294967295 }),
  hash: Type.String({ maxLength: 64 }),
  sets: Type.Array(SetAssignment, { maxItems: MAX_SETS }),
  pools: Type.Array(PoolTolerance, { maxItems: 16 }),
  writeOffs: Type.Optional(
    Type.Array(Type.Object({ epoch: Type.Integer(), sets: Type.Array(Type.Integer(), { maxItems: 4096 }) }), {
      maxItems: 4096,
      description: 'The sets that were written off, with the epoch of each change.',
    }),
  ),
  placementEpoch: Type.Optional(Type.Integer({ description: 'Epoch in which weights or moves last changed. Unset until the first move.' })),
  moves: Type.Optional(
    Type.Array(Type.Object({ epoch: Type.Integer(), weights: Type.Array(Type.Integer(), { maxItems: MAX_SETS }) }), {
      maxItems: MAX_MOVES,
      description: 'The unfinished moves, oldest first, each with the weights of all sets before it.',
    }),
  ),
  retiredSets: Type.Optional(Type.Array(Type.Integer(), { maxItems: 65536, description: 'Sets whose decommission has begun.' })),
  nextNodeId: Type.Optional(Type.Integer({ description: 'Lowest member ID that was never used. Unset until the pools first change.' })),
  retiredNodes: Type.Optional(
    Type.Array(Type.Object({ nodeName: Type.String({ maxLength: 253 }), id: Type.Integer(), incarnation: Type.Integer() }), {
      maxItems: 256,
      description: 'The last nodes of decommissioned pools, newest first. Selectors skip them until they are labeled as wiped.',
    }),
  ),
  provisional: Type.Optional(Type.Boolean({ description: 'Set while `spec.adopt` waits for the layout that the drives store.' })),
});

export const MAX_LINKS = 100;

const Link = Type.Object({
  bucket: Type.String({ maxLength: 63 }),
  state: Type.String({ maxLength: 32, description: 'The state of the link, or `Unknown` while its leader does not respond.' }),
  reason: Type.Optional(Type.String({ maxLength: 512, description: 'What is wrong, if anything. It names no keys.' })),
  lagSeconds: Type.Integer({ description: 'Age of the recovery point; 0 if nothing is pending.' }),
  lastVerification: Type.Optional(Type.String({ maxLength: 40, description: 'End of the last complete comparison with the remote.' })),
  lastUpdateTime: Type.String({ maxLength: 40, description: 'When these values last changed.' }),
});

export const SET_STATES = ['Healthy', 'Degraded', 'ReadOnly', 'Offline', 'Unknown'] as const;

export const Condition = Type.Object({
  type: Type.String({ maxLength: 64 }),
  status: Type.Enum(['True', 'False', 'Unknown']),
  reason: Type.String({ maxLength: 64 }),
  message: Type.String({ maxLength: 1024 }),
  observedGeneration: Type.Optional(Type.Integer()),
  lastTransitionTime: Type.String({ maxLength: 40, format: 'date-time' }),
});

const Wait = (description: string) =>
  Type.Object({ step: Type.String({ maxLength: 128 }), since: Type.String({ maxLength: 40, format: 'date-time' }) }, { description });

/** Far more than a real spec has, and little enough that the resource still fits into etcd. */
export const MAX_SPEC_LENGTH = 128 * 1024;

export const StatusSchema = Type.Object(
  {
    observedGeneration: Type.Integer({ default: -1 }),
    phase: Type.Optional(Type.Enum(['Pending', 'Starting', 'Ready', 'Degraded', 'Failed', 'Stopped'])),
    bootstrapped: Type.Optional(Type.Boolean({ description: 'Whether the cluster has entered service. Never reverts to false.' })),
    clusterId: Type.Optional(Type.String({ maxLength: 32 })),
    layout: Type.Optional(LayoutSchema),
    members: Type.Optional(Type.Array(Member, { maxItems: 256, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['id'] })),
    pools: Type.Optional(Type.Array(PoolStatus, { maxItems: 16, description: 'The state of each pool of the spec.' })),
    rebalance: Type.Optional(RebalanceStatus),
    poolNames: Type.Optional(Type.String({ maxLength: 400, description: 'Comma-separated pool names, for `kubectl get`.' })),
    membersReady: Type.Optional(Type.String({ maxLength: 16, description: 'Serving members / all members.' })),
    sets: Type.Optional(
      Type.Array(
        Type.Object({
          id: Type.Integer(),
          state: Type.Enum([...SET_STATES]),
          voting: Type.Integer({ description: 'Number of available slots, which count toward the read and write quorums.' }),
          reason: Type.Optional(Type.String({ maxLength: 512 })),
        }),
        { maxItems: 50, description: 'The first 50 erasure sets that are not Healthy.' },
      ),
    ),
    setCounts: Type.Optional(
      Type.Object({
        healthy: Type.Integer(),
        degraded: Type.Integer(),
        readOnly: Type.Integer(),
        offline: Type.Integer(),
        unknown: Type.Integer(),
      }),
    ),
    candidates: Type.Optional(
      Type.Array(
        Type.Object({
          nodeName: Type.String({ maxLength: 253 }),
          pool: Type.String({ maxLength: 20 }),
          reason: Type.String({ maxLength: 1024 }),
        }),
        { maxItems: 50, description: 'While too few nodes are eligible: the rejected nodes, each with the reason.' },
      ),
    ),
    links: Type.Optional(
      Type.Array(Link, { maxItems: MAX_LINKS, description: 'The first 100 linked buckets, beginning with those that have a reason.' }),
    ),
    unrestrictedRoles: Type.Optional(
      Type.Array(Type.String({ maxLength: 64 }), {
        maxItems: MAX_UNRESTRICTED_ROLES,
        description: 'The first 100 IAM roles whose trust policy admits an OpenID provider without a condition that identifies the caller.',
      }),
    ),
    transfers: Type.Optional(TransferStatus),
    rollout: Type.Optional(Rollout),
    waiting: Type.Optional(Wait('The step that a change waits for, and when its progress deadline began.')),
    waitingForSecret: Type.Optional(Wait('The wait for a referenced Secret that does not exist, and when its progress deadline began.')),
    rdma: Type.Optional(
      Type.Array(Type.Object({ pool: Type.String({ maxLength: 20 }), resource: Type.String({ maxLength: 255 }) }), {
        maxItems: 256,
        description: 'RDMA device plugin resources of each pool, selected together with its members.',
      }),
    ),
    rdmaClients: Type.Optional(
      Type.String({
        maxLength: 512,
        description: 'Set while TLS or a lack of declared networks keeps jobs off RDMA. Names the fields that allow it.',
      }),
    ),
    rdmaReturns: Type.Optional(
      Type.Array(RdmaReturn, { maxItems: 256, description: 'Restarts for RDMA devices that appeared after a pod had started, by node.' }),
    ),
    certificates: Type.Optional(
      Type.Array(Type.Object({ name: Type.String({ maxLength: 253 }), notAfter: Type.String({ maxLength: 40 }) }), {
        maxItems: 4,
        description: 'Certificates that the nodes present, by Secret name, with their expiry.',
      }),
    ),
    tlsDefault: Type.Optional(
      Type.Enum(['Require'], {
        description:
          'What the mode `Auto` of `spec.tls` means. If it is set, RDMA clients also need declared networks. ' +
          'Unset for a cluster that was created before these defaults.',
      }),
    ),
    s3Certificate: Type.Optional(
      Type.Enum(['CertManager'], {
        description: 'Set if a cluster without `tlsDefault` accepts TLS by default, with a certificate from cert-manager.',
      }),
    ),
    masterKeys: Type.Optional(
      Type.Array(Type.String({ maxLength: 32 }), {
        maxItems: 64,
        description: 'IDs of the master keys that the nodes have. The first one encrypts new objects.',
      }),
    ),
    lastValidSpec: Type.Optional(
      Type.String({ maxLength: MAX_SPEC_LENGTH, description: 'The last valid spec, as JSON. It stays in effect while `spec` is refused.' }),
    ),
    config: Type.Optional(Type.Object({ hash: Type.String({ maxLength: 64 }), bytes: Type.Integer() })),
    healing: Type.Optional(Type.String({ maxLength: 64, description: 'Number of drives that are healing, and of objects left.' })),
    setsHealthy: Type.Optional(Type.String({ maxLength: 16, description: 'Healthy erasure sets / all erasure sets.' })),
    writable: Type.Optional(Type.Boolean({ description: 'Whether every erasure set has write quorum.' })),
    version: Type.Optional(
      Type.Object(
        { target: Type.Optional(Type.String({ maxLength: 48 })), current: Type.Optional(Type.String({ maxLength: 48 })) },
        {
          description:
            '`target` is `spec.version`. `current` is the last release that all responding nodes reported, or one that is too old for the operator.',
        },
      ),
    ),
    endpoints: Type.Optional(
      Type.Object({
        s3: Type.Optional(Type.String({ maxLength: 300 })),
        admin: Type.Optional(Type.String({ maxLength: 300 })),
        console: Type.Optional(Type.String({ maxLength: 300 })),
      }),
    ),
    conditions: Type.Optional(
      Type.Array(Condition, { maxItems: 32, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['type'] }),
    ),
  },
  { default: { observedGeneration: -1 } },
);

export type ClusterStatus = Type.Static<typeof StatusSchema>;
export type ClusterLink = Type.Static<typeof Link>;
export type Condition = Type.Static<typeof Condition>;
export type RolloutStatus = Type.Static<typeof Rollout>;
export type MemberStatus = Type.Static<typeof Member>;
export type LayoutStatus = Type.Static<typeof LayoutSchema>;
export type RdmaReturn = Type.Static<typeof RdmaReturn>;
export type Restarting = Type.Static<typeof Restarting>;

/** All members that a rollout is restarting. */
export function batchOf({ current, currentDrives, concurrent = [] }: Partial<RolloutStatus> = {}): Restarting[] {
  return current === undefined ? [] : [{ id: current, ...(currentDrives !== undefined && { drives: currentDrives }) }, ...concurrent];
}
