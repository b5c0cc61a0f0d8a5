/** The findings and decisions of a pass so far. Each step reads and extends the draft; the status is built from it at the end. */
import type { Problem } from '../../node/config/check.ts';
import type { ConditionType } from '../api/reasons.ts';
import type { Action, Pass, PlannedEvent } from './actions.ts';
import type { Finding } from './conditions.ts';
import { gatherMembers } from './health/members.ts';
import { isBootstrapped, mergeSetViews } from './health/sets.ts';
import type { Snapshot } from './snapshot.ts';
import type { StatusInput } from './status.ts';

/** Requeue delays for a steady cluster and for one that is changing. */
export const STEADY_MS = 5_000;
export const BUSY_MS = 1_000;

export type Draft = {
  readonly snapshot: Snapshot;
  readonly actions: Action[];
  readonly events: PlannedEvent[];
  readonly findings: { [Type in ConditionType]?: Finding };
  readonly status: { -readonly [Field in Exclude<keyof StatusInput, 'findings'>]: StatusInput[Field] };
  requeueAfterMs: number;
  /** Why pods cannot run with the spec in effect (resource/conflicts.ts). */
  conflicts?: readonly Problem[];
  successors?: Pass['successors'];
};

/** The draft before anything is decided: what status recorded, and the health that nodes report. */
export function beginDraft(snapshot: Snapshot): Draft {
  const { cluster, nowMs, answers } = snapshot;
  const recorded = cluster.status;
  const members = recorded.members ?? [];
  const views = [...answers.values()].flatMap((answer) => (answer.view === undefined ? [] : [answer.view]));
  const sets = recorded.layout === undefined ? [] : mergeSetViews(recorded.layout, { views, nowMs, nodes: members.length });
  return {
    snapshot,
    actions: [],
    events: [],
    findings: {},
    status: {
      nowMs,
      cluster,
      spec: undefined,
      oldRelease: undefined,
      clusterId: recorded.clusterId,
      bootstrapped: isBootstrapped(recorded.bootstrapped === true, sets),
      layout: recorded.layout,
      members: gatherMembers(members, snapshot),
      sets,
      pools: recorded.pools,
      rebalance: recorded.rebalance,
      candidates: [],
      rollout: recorded.rollout,
      rdma: recorded.rdma ?? [],
      rdmaReturns: recorded.rdmaReturns ?? [],
      certificates: recorded.certificates ?? [],
      tlsDefault: recorded.tlsDefault,
      s3Certificate: recorded.s3Certificate,
      isS3Private: recorded.endpoints?.admin?.startsWith('https:') === true,
      isS3Https: recorded.endpoints?.s3?.startsWith('https:') === true,
      masterKeys: recorded.masterKeys ?? [],
      config: recorded.config,
      lastValidSpec: recorded.lastValidSpec,
      checked: [],
      unmet: snapshot.unapplied ?? [],
    },
    requeueAfterMs: STEADY_MS,
  };
}
