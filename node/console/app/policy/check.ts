/** Checks a policy with the server's validators, and finds the text that their message is about. */
import { jsonLanguage } from '@codemirror/lang-json';
import { readBucketPolicy } from '../../../policy/bucket-policy.ts';
import { readNewTrustPolicy } from '../../../policy/federated-trust.ts';
import { PolicyError } from '../../../policy/policy-error.ts';
import { readUserPolicy } from '../../../policy/user-policy.ts';
import type { PolicyKind } from './templates.ts';
import { warningsOf } from './warnings.ts';

type Range = { readonly from: number; readonly to: number };
export type Problem = Range & { readonly message: string; readonly line: number };
type Subject = { readonly kind: PolicyKind; readonly bucket: string; readonly account: string };

export function problemOf(text: string, { kind, bucket, account }: Subject): Problem | undefined {
  try {
    if (kind === 'user') readUserPolicy(text);
    if (kind === 'trust') readNewTrustPolicy(text);
    // Only the server knows which principals exist, and the owner's ID.
    const ownerId = /"CanonicalUser"[\s:[]*"(\w+)"/.exec(text)?.[1] ?? '';
    if (kind === 'bucket') readBucketPolicy(text, { bucket, people: { account, ownerId, find: () => 'root' } });
    return undefined;
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    const isGeneric = error.message === 'Syntax errors in policy.';
    const sentence = /[.!]$/.test(error.message) ? error.message : `${error.message}.`;
    const message = isGeneric ? error.detail : `${sentence} ${error.detail}`;
    return locate(text, error.detail, message);
  }
}

/** For a policy without a problem: what it accepts but cannot mean. */
export function locatedWarnings(text: string, account: string): readonly Problem[] {
  return warningsOf(text, account).map((warning) => locate(text, warning, warning));
}

function locate(text: string, detail: string, message: string): Problem {
  const range = rangeOf(text, detail);
  return { ...range, message, line: text.slice(0, range.from).split('\n').length };
}

/** The first syntax error, or else the value that `detail` quotes, within the statement that it names. */
function rangeOf(text: string, detail: string): Range {
  const tree = jsonLanguage.parser.parse(text);
  const cursor = tree.cursor();
  do {
    if (cursor.type.isError) return { from: cursor.from, to: cursor.to };
  } while (cursor.next());
  const properties = tree.topNode.firstChild?.getChildren('Property') ?? [];
  const value = properties.find(({ from }) => text.startsWith('"Statement"', from))?.lastChild;
  const statements = value?.name === 'Array' ? value.getChildren('Object') : [value];
  const { from, to } = statements[Number(/Statement (\d+)/.exec(detail)?.[1]) - 1] ?? tree.topNode;
  const quoted = /"(?:[^"\\]|\\.)*"/.exec(detail.split(', expected')[0] ?? '')?.[0] ?? '';
  const offset = quoted === '' ? -1 : text.slice(from, to).indexOf(quoted);
  return offset < 0 ? { from, to: Math.min(from + 1, to) } : { from: from + offset, to: from + offset + quoted.length };
}
