/** How much of a bucket a caller may use. Every answer is a decision of the real evaluator. */
import { evaluate } from '../engine/access.ts';
import type { AccessTerms, Permission, ResourcePolicies } from '../engine/addon.ts';
import { yieldToEventLoop } from '../engine/clock.ts';
import { fits } from '../policy/wildcards.ts';
import { s3Arn } from '../s3/access/authorization.ts';
import { escapedLines } from '../text/lines.ts';

/** `part`: the caller may list some prefix, or read or write some object. */
export type BucketAccess = 'list' | 'part' | 'none';

/** Bounds the work for one bucket. */
const MAX_EXAMPLES = 32;
/** Other requests run between batches of this many buckets. */
const BATCH_BUCKETS = 32;
const ARN_PREFIX = s3Arn('');

/** A resource pattern, as the pattern of its bucket and a key that it matches. */
type Example = { readonly buckets: string; readonly key: string };
type Examples = { readonly objects: readonly Example[]; readonly prefixes: readonly string[] };
type Bucket = { readonly name: string; readonly policies: ResourcePolicies | undefined };

/** In the order of `buckets`. */
export async function accessTo(terms: AccessTerms, buckets: readonly Bucket[]): Promise<readonly BucketAccess[]> {
  const own = examplesIn(terms.identity, terms);
  const access: BucketAccess[] = [];
  for (let start = 0; start < buckets.length; start += BATCH_BUCKETS) {
    await yieldToEventLoop();
    access.push(...accessToBatch(terms, own, buckets.slice(start, start + BATCH_BUCKETS)));
  }
  return access;
}

function accessToBatch(terms: AccessTerms, own: Examples, buckets: readonly Bucket[]): readonly BucketAccess[] {
  const checks = buckets.map(({ name, policies }) => ({
    policies,
    permissions: permissionsOn(name, policies === undefined ? [own] : [own, examplesIn(policies.policy, terms)]),
  }));
  // Each call decodes the caller's policies, so the buckets without policies of their own share one.
  const shared = evaluate(
    terms,
    checks.flatMap(({ policies, permissions }) => (policies === undefined ? permissions : [])),
  );
  let next = 0;
  return checks.map(({ policies, permissions }) => {
    const decisions =
      policies === undefined ? shared.slice(next, next + permissions.length) : evaluate({ ...terms, resource: policies }, permissions);
    if (policies === undefined) next += permissions.length;
    const first = decisions.findIndex(({ outcome }) => outcome === 'allow');
    if (first < 0) return 'none';
    return first === 0 ? 'list' : 'part';
  });
}

const some = (texts: readonly string[]): readonly string[] => [...new Set(texts)].slice(0, MAX_EXAMPLES);

/** First the listing of the whole bucket, then requests that the policies suggest. */
function permissionsOn(bucket: string, examples: readonly Examples[]): readonly Permission[] {
  const list = (prefix: string, delimiter: string): Permission => ({
    action: 's3:ListBucket',
    resource: s3Arn(bucket),
    contextEntries: ['s3:prefix', prefix, 's3:delimiter', delimiter],
  });
  const keys = examples.flatMap(({ objects }) => objects.filter(({ buckets }) => fits(buckets, bucket)).map(({ key }) => key));
  if (keys.length === 0) return [list('', '')];
  return [
    list('', ''),
    ...some(['', ...examples.flatMap(({ prefixes }) => prefixes)]).map((prefix) => list(prefix, '/')),
    ...some(keys).flatMap((key) => ['s3:GetObject', 's3:PutObject'].map((action) => ({ action, resource: s3Arn(bucket, key) }))),
  ];
}

const instance = (pattern: string): string => pattern.replace(/[*?]/g, 'x');

/** Keys and prefixes that the patterns in these encoded statements match. */
function examplesIn(statements: string | undefined, { contextEntries }: AccessTerms): Examples {
  const lookUp = (name: string): string | undefined =>
    contextEntries.find((_, index) => index % 2 === 1 && contextEntries[index - 1]?.toLowerCase() === name.trim().toLowerCase());
  const resolve = (text: string): string => text.replace(/\$\{([^},]*)[^}]*\}/g, (_, name: string) => lookUp(name) ?? name);
  const resources = escapedLines.values(statements ?? '', 'resource').filter((arn) => arn === '*' || arn.startsWith(ARN_PREFIX));
  const objects = resources.map((arn) => {
    const [buckets = '', ...key] = resolve(arn === '*' ? arn : arn.slice(ARN_PREFIX.length)).split('/');
    return { buckets, key: instance(key.join('/')) || 'x' };
  });
  const conditions = [...(statements ?? '').matchAll(/^if \S+ s3:prefix\n((?:is .*\n)+)/gim)];
  const prefixes = conditions.flatMap(([, lines = '']) => escapedLines.values(lines, 'is'));
  return { objects, prefixes: prefixes.map((prefix) => instance(resolve(prefix))) };
}
