/**
 * Postpones a change of the guards' probe until no drain can be waiting.
 *
 * A Deployment deletes the pods of its previous template without regard to their budget, those that are not ready first. A drain that such
 * a pod holds would then go on. While all guards are ready, it replaces one at a time, and the missing one uses up the budget.
 */
import type { Children } from '../../desired/desired.ts';
import type { Guard } from '../../desired/guard.ts';
import { whyLeaving } from '../health/machine.ts';
import type { ObservedMember } from '../health/members.ts';
import type { Snapshot } from '../snapshot.ts';

export function keepGuardProbes(desired: Children, members: readonly ObservedMember[], { children, guards = [] }: Snapshot): Children {
  const isGuarded = ({ member }: ObservedMember): boolean => guards.some(({ nodeName, ready }) => nodeName === member.nodeName && ready);
  const inUse = members.filter(({ member }) => member.state !== 'Removed');
  if (inUse.every((observed) => isGuarded(observed) && whyLeaving(observed.node) === undefined)) return desired;
  const withLastPath = (guard: Guard): Guard => {
    const last = children.find(({ kind, name }) => kind === 'Deployment' && name === guard.deployment.metadata?.name);
    const deployment = structuredClone(guard.deployment);
    const probe = deployment.spec?.template.spec?.containers[0]?.readinessProbe?.httpGet;
    if (probe !== undefined && last?.probePath !== undefined) probe.path = last.probePath;
    return { ...guard, deployment };
  };
  return { ...desired, guards: desired.guards.map(withLastPath) };
}
