/** Refuses policies that some nodes could not evaluate yet. During a rolling upgrade, a Deny would otherwise hold on some nodes only. */
import { actionsOf } from './actions.ts';
import { findKey } from './condition-keys.ts';
import { PolicyError } from './policy-error.ts';
import type { Statement } from './statement.ts';
import { variablesIn } from './variables.ts';

/** Throws PolicyError. Asks for the cluster version only if the statements depend on it. */
export async function requireAllNodesEvaluate(statements: readonly Statement[], clusterVersion: () => Promise<number>): Promise<void> {
  const key = statements.flatMap(newKeysOf)[0];
  if (key === undefined || (await clusterVersion()) >= 3) return;
  const detail = 'Some nodes run an older version that cannot evaluate it. Try again when all nodes are upgraded.';
  throw new PolicyError(`The condition key ${key} is not available during this upgrade.`, detail, true);
}

function newKeysOf({ actions, resources, conditions }: Statement): readonly string[] {
  const named = actions.values.flatMap(actionsOf);
  const ofS3 = actions.isNot ? actionsOf('*').filter((action) => !named.includes(action)) : named;
  const all = [...ofS3, ...actions.values.map((name) => ({ name, target: 'bucket' }) as const)];
  const texts = [...resources.values, ...conditions.flatMap(({ values }) => values)];
  const names = [...conditions.map(({ key }) => key), ...texts.flatMap(variablesIn)];
  return names.filter((name) => {
    const key = findKey(name);
    return key !== undefined && all.some(key.needsVersion3For);
  });
}
