/** GetPermissions: the decisions that real requests would get, and the policies behind them. */
import { evaluate } from '../engine/access.ts';
import type { AccessTerms, Permission, ResourcePolicies } from '../engine/addon.ts';
import { yieldToEventLoop } from '../engine/clock.ts';
import { unless } from '../engine/errors.ts';
import { resourceTagContext } from '../iam/authorization.ts';
import { IamError } from '../iam/errors.ts';
import { policyOfArn } from '../iam/find.ts';
import { iamOperations } from '../iam/operations.ts';
import { mayAssume, roleOfArn } from '../iam/trust.ts';
import { findNamed, type Identities, type Tag } from '../identity/identities.ts';
import { hasExistingTags } from '../policy/condition-keys.ts';
import { s3Arn, storedTags, withObjectTags } from '../s3/access/authorization.ts';
import { RESERVED_PREFIX } from '../s3/access/reserved-buckets.ts';
import { policiesOf } from './bucket-settings.ts';
import type { ClusterService, Principal } from './caller.ts';
import type { ClusterApi, PermissionQuery, PermissionResult } from './contract.ts';
import { instancesOf } from './examples.ts';
import { cannotCallIam, policiesOfCaller, simulatedPrincipal } from './principals.ts';

type Api = ClusterApi['GetPermissions'];
type Explained = NonNullable<PermissionResult['policies']>[number];
/** One request's view. Each bucket and the identities are read at most once, and only if a decision needs them. */
type Check = {
  readonly principal: Principal;
  readonly service: ClusterService;
  readonly identities: () => Promise<Identities>;
  readonly policies: (bucket: string) => Promise<ResourcePolicies | undefined>;
};
/** A decision, with the inputs of the evaluator if it made it. */
type Verdict = PermissionResult & { readonly permission?: Permission; readonly resource?: ResourcePolicies | undefined };

/** The IAM actions that apply to `*`, whatever the request names, and those that need no permission. */
const SUBJECTS = new Map(iamOperations.map(({ name, subject }) => [`iam:${name.toLowerCase()}`, subject]));
/** The condition keys that no client can choose, and that the caller's own request may lack. */
const SERVER_KEYS =
  /^(aws:(principal|user(id|name)|multifactorauth|sourceip)|(aws|iam):resourcetag\/|openlake:|s3:(existingobjecttag\/|tlsversion))/;
const OPEN: PermissionResult = { outcome: 'allow', reason: 'This action needs no permission.' };

export async function getPermissions(input: Api['input'], asker: Principal, service: ClusterService): Promise<Api['output']> {
  let read: Promise<Identities> | undefined;
  const identities = (): Promise<Identities> => (read ??= service.identities.read());
  const buckets = new Map<string, Promise<ResourcePolicies | undefined>>();
  const policies = (bucket: string): Promise<ResourcePolicies | undefined> => {
    const known = buckets.get(bucket) ?? policiesOf(service.primitives, bucket);
    buckets.set(bucket, known);
    return known;
  };
  const { PrincipalArn: arn = asker.terms.arn } = input;
  const isOwn = arn === undefined || arn === asker.terms.arn;
  const principal = isOwn ? asker : simulatedPrincipal(asker, arn, { identities: await identities(), account: service.account });
  for (const query of input.Permissions) refuseOverrides(query, principal.terms);
  const check = { principal, service, identities, policies };
  const results: PermissionResult[] = [];
  for (const query of input.Permissions) {
    const verdict = await (query.hasWildcards === true ? decideAny(query, check) : decide(query, check));
    const { outcome, reason } = verdict;
    results.push(input.Explain === true ? { outcome, reason, policies: await explain(verdict, check) } : { outcome, reason });
  }
  return { results };
}

/** Otherwise a caller could probe a policy for the addresses and principals that it allows. */
function refuseOverrides({ context = {} }: PermissionQuery, { contextEntries }: AccessTerms): void {
  const own = new Set(contextEntries.filter((_, index) => index % 2 === 0));
  const isOwn = (key: string): boolean => own.has(key) || SERVER_KEYS.test(key);
  const key = Object.keys(context).find((name) => isOwn(name.toLowerCase()));
  if (key !== undefined) throw new IamError('ValidationError', `The context has the key ${key}, which only the server can set.`);
}

/** The first instance that is allowed; otherwise the decision for the literal question. */
async function decideAny(query: PermissionQuery, check: Check): Promise<Verdict> {
  const { terms } = check.principal;
  const [, bucket] = /^arn:aws:s3:::(\w[\w.-]{0,254})\//.exec(query.resource) ?? [];
  const ofBucket = bucket === undefined ? undefined : await check.policies(bucket);
  const literal = await decide(query, check);
  if (literal.outcome === 'allow') return literal;
  for (const instance of instancesOf(query, [terms.identity, terms.session, ofBucket?.policy].join(''), terms)) {
    const verdict = await decide(instance, check);
    if (verdict.outcome === 'allow') return verdict;
  }
  return literal;
}

async function decide({ action, resource, context = {} }: PermissionQuery, check: Check): Promise<Verdict> {
  // Any caller may ask, and each decision decodes all of their policies, so other requests run in between.
  await yieldToEventLoop();
  const permission = { action, resource, contextEntries: Object.entries(context).flat() };
  const service = action.toLowerCase().split(':')[0];
  if (service === 's3') return await decideS3(permission, check);
  if (service === 'iam') return await decideIam(permission, check);
  if (service === 'sts') return await decideSts(permission, Object.entries(context), check);
  return evaluated(check, permission);
}

function evaluated({ principal: { terms } }: Check, permission: Permission, resource?: ResourcePolicies): Verdict {
  const [{ outcome, reason } = { outcome: 'implicit-deny' as const, reason: '' }] = evaluate({ ...terms, resource }, [permission]);
  const allowed = terms.principal === 'root' ? 'The root user needs no policy.' : 'A policy allows it, and none denies it.';
  return { outcome, reason: outcome === 'allow' ? allowed : `It is denied ${reason}.`, permission, resource };
}

async function decideS3(asked: Permission, check: Check): Promise<Verdict> {
  const action = asked.action.toLowerCase();
  if (action === 's3:listallmybuckets') return evaluated(check, { ...asked, resource: s3Arn('*') });
  const [, bucket = '', key] = /^arn:aws:s3:::([^/]+)(?:\/(.+)?)?$/s.exec(asked.resource) ?? [];
  if (bucket.startsWith(RESERVED_PREFIX)) return { outcome: 'explicit-deny', reason: 'The bucket is reserved for the cluster itself.' };
  const given = asked.contextEntries ?? [];
  const isGiven = (name: string): boolean => given.some((text, index) => index % 2 === 0 && text.toLowerCase() === name);
  const defaults = Object.entries(implicitContext(action)).filter(([name]) => !isGiven(name));
  const permission = { ...asked, contextEntries: [...given, ...defaults.flat()] };
  if (!/^[\w.-]{1,255}$/.test(bucket)) return evaluated(check, permission);
  const resource = await check.policies(bucket);
  const readsTags = hasExistingTags(asked.action) && evaluate({ ...check.principal.terms, resource }, [permission])[0]?.readsObjectTags;
  if (key === undefined || readsTags !== true) return evaluated(check, permission, resource);
  const tags = await unless(['NoSuchBucket'], storedTags(check.service.primitives, { bucket, key }));
  return evaluated(check, withObjectTags(permission, tags ?? []), resource);
}

/** The condition keys that even the plainest request of an action has. */
function implicitContext(action: string): Readonly<Record<string, string>> {
  if (action.startsWith('s3:listbucket')) return { 's3:prefix': '', 's3:delimiter': '' };
  return action === 's3:putobject' ? { 's3:objectcreationoperation': 'true' } : {};
}

async function decideIam(permission: Permission, check: Check): Promise<Verdict> {
  const subject = SUBJECTS.get(permission.action.toLowerCase());
  if (subject === 'anything') return OPEN;
  if (cannotCallIam(check.principal)) return { outcome: 'implicit-deny', reason: 'Credentials from GetSessionToken cannot call IAM.' };
  if (subject === 'list') return evaluated(check, { ...permission, resource: '*' });
  if (check.principal.caller.kind === 'root' || permission.resource === '*') return evaluated(check, permission);
  const tags = tagsOf(permission.resource, await check.identities(), check.service.account);
  return evaluated(check, { ...permission, contextEntries: [...(permission.contextEntries ?? []), ...resourceTagContext(tags)] });
}

function tagsOf(arn: string, identities: Identities, account: string): readonly Tag[] {
  const [, kind, rest = ''] = /^arn:aws:iam::\w+:([\w-]+)\/(.+)$/.exec(arn) ?? [];
  const name = rest.slice(rest.lastIndexOf('/') + 1);
  if (kind === 'user') return findNamed(identities.users, name)?.tags ?? [];
  if (kind === 'role') return findNamed(identities.roles, name)?.tags ?? [];
  return (kind === 'oidc-provider' ? findNamed(identities.providers, rest) : policyOfArn({ identities, account }, arn))?.tags ?? [];
}

const denied = (reason: string): Verdict => ({ outcome: 'implicit-deny', reason });

async function decideSts(permission: Permission, contextEntries: readonly (readonly [string, string])[], check: Check): Promise<Verdict> {
  const { caller, terms, isSession } = check.principal;
  const action = permission.action.toLowerCase();
  if (action === 'sts:getcalleridentity') return OPEN;
  if (action === 'sts:getsessiontoken') return isSession ? denied('Temporary credentials cannot call GetSessionToken.') : OPEN;
  if (action === 'sts:assumerolewithwebidentity') return denied('Only the token of an OpenID Connect provider authorizes this action.');
  if (action !== 'sts:assumerole') return evaluated(check, permission);
  if (caller.kind === 'root') return denied('The root user cannot assume roles.');
  const context = { identities: await check.identities(), account: check.service.account, caller, terms };
  const role = roleOfArn(context, permission.resource);
  if (role !== undefined && mayAssume(context, { role, action, contextEntries })) {
    return { outcome: 'allow', reason: "The role's trust policy allows it.", permission };
  }
  const own = evaluated(check, permission);
  // A missing role gets the same answer, as from AssumeRole.
  return own.outcome === 'explicit-deny'
    ? own
    : { ...denied("The role's trust policy or the caller's policies do not allow it."), permission };
}

/** A bucket's policy and ACL are listed only if they decide something, because the caller may have no right to know of them. */
async function explain({ permission, resource }: Verdict, { principal, identities }: Check): Promise<readonly Explained[]> {
  if (permission === undefined) return [];
  const { caller, terms } = principal;
  const alone = (name: string, source: string, policies: Partial<AccessTerms>): Explained => {
    const [decision] = evaluate({ principal: terms.principal, contextEntries: terms.contextEntries, ...policies }, [permission]);
    return { name, source, outcome: decision?.outcome ?? 'implicit-deny' };
  };
  const { policy, acl, publicAccess } = resource ?? {};
  const bucket = permission.resource.slice(s3Arn('').length).split('/')[0] ?? '';
  const ofBucket = [
    ...(policy === undefined ? [] : [alone(bucket, 'Bucket policy', { resource: { policy, publicAccess } })]),
    ...(acl === undefined ? [] : [alone(bucket, 'Bucket ACL', { resource: { acl, publicAccess } })]),
  ];
  if (caller.kind === 'root') return ofBucket.filter(({ outcome }) => outcome === 'explicit-deny');
  return [
    ...policiesOfCaller(await identities(), caller).map(({ name, source, statements }) => alone(name, source, { identity: statements })),
    ...(terms.session === undefined ? [] : [alone('Session policy', 'Passed when the role was assumed', { identity: terms.session })]),
    ...ofBucket.filter(({ outcome }) => outcome !== 'implicit-deny'),
  ];
}
