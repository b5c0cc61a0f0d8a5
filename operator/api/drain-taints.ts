/**
 * The taints of a node that is being drained, and the API server's rules that keep `pod.tolerations` from covering them. Drain guards have
 * those tolerations too, and would then hold no drain.
 *
 * Only a toleration that is added is refused. A resource that has one can still be edited, or restored with `spec.adopt`, and the operator
 * reports it (plan/health/node-hazards.ts).
 */
import type { Json } from './structural-schema.ts';

type DrainTaint = { readonly key: string; readonly value?: string; readonly effect: 'NoSchedule' };

export const CORDON_TAINT: DrainTaint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

/** Of its APIs v1 and v1beta1. */
export const KARPENTER_TAINTS: readonly DrainTaint[] = [
  { key: 'karpenter.sh/disrupted', effect: 'NoSchedule' },
  { key: 'karpenter.sh/disruption', value: 'disrupting', effect: 'NoSchedule' },
];

export const DRAIN_TAINTS: readonly DrainTaint[] = [CORDON_TAINT, ...KARPENTER_TAINTS];

const KEYS = DRAIN_TAINTS.map(({ key }) => key);

export const EXPECTED_TOLERATIONS: string =
  `no toleration that covers all keys, or one of ${KEYS.join(', ')}, with the effect NoSchedule, ` +
  'because drains would then pass the drain guards: tolerate only the taints that the nodes always have, by their keys';

/** Whether the toleration `t` covers one of the taints. */
function celCoversDrainTaint(): string {
  const [key, value] = ['key', 'value'].map((field) => `(has(t.${field}) ? t.${field} : '')`);
  const byKey = `${key} in [${['', ...KEYS].map((each) => `'${each}'`).join(', ')}]`;
  const byValue = DRAIN_TAINTS.map((taint) => `${key} == '${taint.key}' && ${value} == '${taint.value ?? ''}'`).join(' || ');
  return `((!has(t.effect) || t.effect == 'NoSchedule') && (has(t.operator) && t.operator == 'Exists' ? ${byKey} : ${byValue}))`;
}

/** `isKept` is true for a toleration `t` that is accepted anyway. */
function celHasNone(isKept: string): string {
  const isHarmless = `self.spec.pod.tolerations.all(t, !${celCoversDrainTaint()} || ${isKept})`;
  return `!self.spec.disruption.guard || !has(self.spec.pod.tolerations) || ${isHarmless}`;
}

/** Rules of the whole resource: for its creation, during which it has no status, and for updates. */
export function tolerationValidations(): Json[] {
  const exceptions = [
    'has(self.status) || has(self.spec.adopt)',
    'has(oldSelf.spec.pod.tolerations) && oldSelf.spec.pod.tolerations.exists(old, old == t)',
  ];
  return exceptions.map((isKept) => ({
    rule: celHasNone(isKept),
    message: `expected ${EXPECTED_TOLERATIONS}`,
    fieldPath: '.spec.pod.tolerations',
  }));
}
