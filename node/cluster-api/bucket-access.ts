/** How much of a bucket a caller may use. Every answer is a decision of the real evaluator. */
import { evaluate } from '../engine/access.ts';
import type { AccessTerms, Permission, ResourcePolicies } from '../engine/addon.ts';
import { yieldToEventLoop } from '../engine/clock.ts';
import { fits } from '../policy/wildcards.ts';
import { s3Arn } from '../s3/access/authorization.ts';
import { conditionExamples, type Example, resourceExamples, some, statementsFor } from './examples.ts';

/** `part`: the caller may list some prefix, or read or write some object. */
export type BucketAccess = 'list' | 'part' | 'none';

/** Other requests run between batches of this many buckets. */
const BATCH_BUCKETS = 32;
/** Bounds the evaluations for one bucket's folders. */
const MAX_NAMED_FOLDERS = 256;
/** A folder that no policy names. */
const ELSEWHERE = '\u0001/';
const RANKS = { 'explicit-deny': 0, 'implicit-deny': 1, allow: 2 } as const;
const ARN_PREFIX = s3Arn('');

/** A resource pattern, as the pattern of its bucket, a key that it matches, and what all such keys begin with. */
type ObjectExample = { readonly buckets: string; readonly key: string; readonly stem: string };
type Examples = { readonly objects: readonly ObjectExample[]; readonly prefixes: readonly Example[] };
type Bucket = { readonly name: string; readonly policies: ResourcePolicies | undefined };

/** In the order of `buckets`. */
export async function accessTo(terms: AccessTerms, buckets: readonly Bucket[]): Promise<readonly BucketAccess[]> {
  const own = examplesIn((terms.identity ?? '') + (terms.session ?? ''), terms);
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
    permissions: permissionsOn(
      name,
      policies === undefined ? [own] : [own, examplesIn((policies.policy ?? '') + (policies.acl ?? ''), terms)],
    ),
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

const listing = (bucket: string, prefix: string, delimiter: string): Permission => ({
  action: 's3:ListBucket',
  resource: s3Arn(bucket),
  contextEntries: ['s3:prefix', prefix, 's3:delimiter', delimiter],
});

const requestsFor = (bucket: string, keys: readonly string[], action: string): readonly Permission[] =>
  keys.map((key) => ({ action, resource: s3Arn(bucket, key) }));

const objectsIn = (bucket: string, examples: readonly Examples[]): readonly ObjectExample[] =>
  examples.flatMap(({ objects }) => objects.filter(({ buckets }) => fits(buckets, bucket)));

/** First the listing of the whole bucket, then requests that the policies suggest. */
function permissionsOn(bucket: string, examples: readonly Examples[]): readonly Permission[] {
  const keys = objectsIn(bucket, examples).map(({ key }) => key);
  if (keys.length === 0) return [listing(bucket, '', '')];
  return [
    listing(bucket, '', ''),
    ...some(['', ...examples.flatMap(({ prefixes }) => prefixes.map(({ text }) => text))]).map((prefix) => listing(bucket, prefix, '/')),
    ...['s3:GetObject', 's3:PutObject'].flatMap((action) => requestsFor(bucket, some(keys), action)),
  ];
}

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf('/') + 1);

/** A folder that a statement names, and keys in it that the statement matches. */
type Named = { readonly folder: string; readonly keys: readonly string[]; readonly alone: AccessTerms };

/** The folders that policies grant to the caller by name, and that the caller may list or write to. `terms` include the bucket's policies. */
export async function foldersIn(bucket: string, terms: AccessTerms): Promise<readonly string[]> {
  const { principal, contextEntries, identity = '', session = '', resource: { policy = '', publicAccess } = {} } = terms;
  // It binds the names of principals to their IDs.
  const header = policy.replace(/^(allow|deny)\n[^]*/m, '');
  const named = [
    ...statementsFor(session + identity, terms).flatMap((one) => namedBy(one, bucket, { principal, contextEntries, identity: one })),
    ...statementsFor(policy, terms).flatMap((one) =>
      namedBy(one, bucket, { principal, contextEntries, resource: { policy: header + one, publicAccess } }),
    ),
  ];
  const folders = new Set<string>();
  for (const one of named.slice(0, MAX_NAMED_FOLDERS)) {
    await yieldToEventLoop();
    if (folders.has(one.folder) || !isGranted(bucket, one)) continue;
    const uses = [listing(bucket, one.folder, '/'), ...requestsFor(bucket, one.keys, 's3:PutObject')];
    if (evaluate(terms, uses).some(({ outcome }) => outcome === 'allow')) folders.add(one.folder);
  }
  return [...folders].toSorted();
}

function namedBy(statement: string, bucket: string, alone: AccessTerms): readonly Named[] {
  const examples = examplesIn(statement, alone);
  const objects = objectsIn(bucket, [examples]);
  if (objects.length === 0) return [];
  const folders = [...objects, ...examples.prefixes].map(({ stem }) => folderOf(stem)).filter((folder) => folder !== '');
  // The prefix `team*` covers `team/`.
  const covered = examples.prefixes.filter(({ stem, text }) => stem !== text && stem !== folderOf(stem)).map(({ stem }) => `${stem}/`);
  return [...new Set([...folders, ...covered])].slice(0, MAX_NAMED_FOLDERS).map((folder) => ({
    folder,
    keys: some([`${folder}x`, ...objects.map(({ key }) => key).filter((key) => folderOf(key) === folder)]),
    alone,
  }));
}

/**
 * Whether the statement alone treats the caller better in the folder than outside it. Otherwise the name is none of their business:
 * someone who may write anywhere must not learn it from a Deny, or from a statement whose conditions select other users.
 */
function isGranted(bucket: string, { folder, keys, alone }: Named): boolean {
  const ranksUnder = (start: string): readonly number[] => {
    const moved = keys.map((key) => start + key);
    const objects = ['s3:GetObject', 's3:PutObject'].flatMap((action) => requestsFor(bucket, moved, action));
    return evaluate(alone, [listing(bucket, start + folder, '/'), ...objects]).map(({ outcome }) => RANKS[outcome]);
  };
  const outside = ranksUnder(ELSEWHERE);
  return ranksUnder('').some((rank, index) => rank > (outside[index] ?? rank));
}

const keyOf = (arn: string): string => arn.split('/').slice(1).join('/');

/** Keys and prefixes that the patterns in these encoded statements match. */
function examplesIn(statements: string | undefined, terms: AccessTerms): Examples {
  const objects = resourceExamples(statements ?? '', terms)
    .filter(({ pattern }) => pattern === '*' || pattern.startsWith(ARN_PREFIX))
    .map(({ pattern, text, stem }) => ({
      buckets: pattern.replace(ARN_PREFIX, '').split('/')[0] ?? '',
      key: keyOf(text) || 'x',
      stem: keyOf(stem),
    }));
  return { objects, prefixes: conditionExamples(statements ?? '', 's3:prefix', terms) };
}
