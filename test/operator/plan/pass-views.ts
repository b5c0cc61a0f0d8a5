/** Helpers to read a pass of the operator, and to edit the resource. */
import type { ConditionType } from '../../../operator/api/reasons.ts';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import type { Action, Pass } from '../../../operator/plan/actions.ts';
import type { Snapshot } from '../../../operator/plan/snapshot.ts';

export const kinds = (pass: Pass): string[] =>
  pass.actions.map((action: Action) =>
    action.kind === 'apply' || action.kind === 'create'
      ? `${action.kind} ${action.object.kind} ${action.object.metadata?.name}`
      : action.kind,
  );

export function condition(status: ClusterStatus, type: ConditionType): string {
  const found = status.conditions?.find((candidate) => candidate.type === type);
  return `${found?.status} ${found?.reason}`;
}

export const message = (status: ClusterStatus, type: ConditionType): string =>
  status.conditions?.find((candidate) => candidate.type === type)?.message ?? '';

export const conditionText = (status: ClusterStatus, type: ConditionType): string => `${condition(status, type)}: ${message(status, type)}`;

/** The files of the configuration Secret that a pass applies. */
export function filesOf(pass: Pass): Readonly<Record<string, string>> {
  for (const action of pass.actions) {
    if (action.kind !== 'apply' || action.object.metadata?.name !== 'sample-config') continue;
    return (action.object as { stringData?: Readonly<Record<string, string>> }).stringData ?? {};
  }
  throw new Error('the pass applies no configuration');
}

export function withSpec(snapshot: Snapshot, change: (spec: Record<string, unknown>) => void): Snapshot {
  const spec = structuredClone(snapshot.cluster.spec) as Record<string, unknown>;
  change(spec);
  return { ...snapshot, cluster: { ...snapshot.cluster, spec, generation: snapshot.cluster.generation + 1 } };
}

export function withFields(snapshot: Snapshot, change: object): Snapshot {
  return { ...snapshot, cluster: { ...snapshot.cluster, spec: { ...(snapshot.cluster.spec as object), ...change } } };
}

/** The node of each member. */
export const places = (status: ClusterStatus): unknown => status.members?.map(({ id, nodeName }) => [id, nodeName]);
