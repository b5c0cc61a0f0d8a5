/** Decides how a cluster's `spec.allowedNamespaces` comes to admit one more namespace, and no other. */
import type { ClusterSpec } from '../../api/cluster.ts';
import type { SelectorSpec } from '../../api/label-selector.ts';
import { describeMismatch } from '../../plan/match-labels.ts';

/** The API server sets it on every namespace. */
const NAME_LABEL = 'kubernetes.io/metadata.name';

type Labels = Readonly<Record<string, string>>;

export type Admission =
  /** The labels that the namespace needs, and the cluster's new selector if that must change. */
  | { readonly kind: 'possible'; readonly labels: Labels; readonly selector: SelectorSpec | undefined }
  | { readonly kind: 'refused'; readonly mismatch: string };

export function admitNamespace(
  allowed: ClusterSpec['allowedNamespaces'],
  { name, labels: present }: { readonly name: string; readonly labels: Labels },
): Admission {
  if (allowed.from === 'All') return { kind: 'possible', labels: {}, selector: undefined };
  // By name, because a label would also admit the namespaces that carry it for another cluster.
  const nobody: SelectorSpec = { matchExpressions: [{ key: NAME_LABEL, operator: 'In', values: [] }] };
  const current = (allowed.from === 'Selector' ? allowed.selector : undefined) ?? nobody;
  const { matchLabels: labels = {}, matchExpressions: expressions = [] } = current;
  const lacking = expressions.filter(({ key, operator, values = [] }) => key === NAME_LABEL && operator === 'In' && !values.includes(name));
  const matchExpressions = expressions.map((one) => (lacking.includes(one) ? { ...one, values: [...(one.values ?? []), name] } : one));
  const selector = { ...current, matchExpressions };
  const mismatch = describeMismatch({ ...labels, ...present, [NAME_LABEL]: name }, selector);
  if (mismatch !== undefined) return { kind: 'refused', mismatch };
  return { kind: 'possible', labels, selector: lacking.length > 0 ? selector : undefined };
}
