/**
 * The resource's conditions, following kstatus: Reconciling=True is a change in progress, Stalled=True requires an administrator, and
 * otherwise Ready reports the state.
 *
 * A condition keeps its transition time while its status is unchanged, so the status of an idle cluster is never rewritten.
 */

import { formatTimestamp } from '../../node/text/time.ts';
import { CONDITION_TYPES, type ConditionType, type Reason } from '../api/reasons.ts';
import type { Condition } from '../api/status.ts';

/** A condition without generation and transition time. */
export type Finding = {
  readonly status: boolean | 'Unknown';
  readonly reason: Reason;
  readonly message: string;
  /** Its only cause is a Secret that does not exist yet, which is waited for whatever the reason. */
  readonly isLate?: true;
};

/** The findings of a pass, by condition type. Absent conditions are derived from members and sets. */
export type Findings = { readonly [Type in ConditionType]?: Finding };

export const yes = (reason: Reason, message = ''): Finding => ({ status: true, reason, message });
export const no = (reason: Reason, message = ''): Finding => ({ status: false, reason, message });

/** The maximum message length in the schema. */
const MAX_MESSAGE = 1024;

type ConditionBase = { readonly previous: readonly Condition[]; readonly generation: number; readonly nowMs: number };

/** All conditions in their fixed order. */
export function writeConditions(findings: Readonly<Record<ConditionType, Finding>>, from: ConditionBase): Condition[] {
  return CONDITION_TYPES.map((type) => writeCondition(type, findings[type], from));
}

export function writeCondition(type: ConditionType, { status, reason, message }: Finding, from: ConditionBase): Condition {
  const text = status === 'Unknown' ? 'Unknown' : status ? 'True' : 'False';
  const before = from.previous.find((condition) => condition.type === type);
  const now = formatTimestamp(from.nowMs);
  return {
    type,
    status: text,
    reason,
    message: message.length > MAX_MESSAGE ? `${message.slice(0, MAX_MESSAGE - 3)}...` : message,
    observedGeneration: from.generation,
    lastTransitionTime: before?.status === text ? before.lastTransitionTime : now,
  };
}
