/** Evaluates Kubernetes label selectors. */
import type { SelectorSpec } from '../api/label-selector.ts';

/** Why a selector does not match these labels; undefined if it does. */
export function describeMismatch(labels: Readonly<Record<string, string>>, selector: SelectorSpec | undefined): string | undefined {
  for (const [key, value] of Object.entries(selector?.matchLabels ?? {})) {
    if (labels[key] !== value) return `label ${key} is ${labels[key] ?? 'absent'}, not ${value}`;
  }
  for (const { key, operator, values } of selector?.matchExpressions ?? []) {
    const found = labels[key];
    const listed = found !== undefined && (values ?? []).includes(found);
    const fits = { In: listed, NotIn: !listed, Exists: found !== undefined, DoesNotExist: found === undefined }[operator];
    if (!fits)
      return `label ${key} is ${found ?? 'absent'}, which ${operator} ${(values ?? []).join(', ')} does not match`.replace('  ', ' ');
  }
  return undefined;
}
