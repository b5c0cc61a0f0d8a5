/**
 * The `allow` rules of a remote as nodes get them. Pure.
 *
 * Nodes take an absent prefix for the whole bucket, and absent modes for all. So a field that a rule lacks allows only what the nodes'
 * configuration allows already, which also keeps the links of a rule from before `allKeys`.
 */
import type { Problem } from '../../../node/config/check.ts';
import type { LinkMode, RemoteConfig } from '../../../node/config/remotes.ts';
import { LINK_MODES } from '../../../node/text/link-options.ts';
import { checkScope } from '../../api/all-keys.ts';
import type { RemoteSpec } from '../../api/remotes.ts';

type WrittenRule = NonNullable<RemoteSpec['allow']>[number];
type NodeRule = NonNullable<RemoteConfig['allow']>[number];

export type AllowPlan = { readonly allow: NodeRule[]; readonly problems: readonly Problem[] };

export const nodeRuleOf = ({ allKeys: _allKeys, ...rule }: WrittenRule): NodeRule => rule;

/** `applied`: the rules that nodes have for this remote. */
export function planAllowRules({ name, allow = [] }: RemoteSpec, applied: readonly NodeRule[]): AllowPlan {
  const plans = allow.map((rule) => {
    const previous = applied.filter((other) => isSameFolder(other, rule));
    // Its position is unknown here, because rules with an unknown field are left out.
    return planRule(rule, { previous, path: `spec.remotes[${name}].allow[${rule.namespace}, ${rule.bucket}]` });
  });
  return { allow: plans.flatMap((plan) => plan.allow), problems: plans.flatMap(({ problems }) => problems) };
}

/** `previous`: the applied rules for the same namespace and folder. */
function planRule(rule: WrittenRule, { previous, path }: { readonly previous: readonly NodeRule[]; readonly path: string }): AllowPlan {
  const modes = modesOf(rule);
  const existing = modes.filter((mode) => previous.some((other) => modesOf(other).includes(mode)));
  const grows = existing.length < modes.length;
  const unscoped = checkScope(rule, { path, isLimited: Boolean(rule.prefix) || !grows });
  const expected = `the modes to allow, because the rule has allowed only ${existing.join(', ')}`;
  const lostModes = rule.modes === undefined && previous.length > 0 && grows ? [{ path: `${path}.modes`, value: undefined, expected }] : [];
  const problems = [...unscoped, ...lostModes];
  if (problems.length === 0) return { allow: [nodeRuleOf(rule)], problems };
  return { allow: existing.length === 0 ? [] : [{ ...nodeRuleOf(rule), modes: existing }], problems };
}

const modesOf = ({ modes }: NodeRule): readonly LinkMode[] => modes ?? LINK_MODES;

function isSameFolder(left: NodeRule, right: NodeRule): boolean {
  return left.namespace === right.namespace && left.bucket === right.bucket && (left.prefix ?? '') === (right.prefix ?? '');
}
