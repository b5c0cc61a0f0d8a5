/** Authorizes IAM operations: the root user may call all, other callers those that a policy allows on the target's ARN. */
import { evaluate } from '../engine/access.ts';
import type { ContextEntries, Decision } from '../engine/addon.ts';
import { arnOf, rootArn, sessionArn } from '../identity/arns.ts';
import { type Entity, findNamed, type Kind, ownerOfKey, type Tag } from '../identity/identities.ts';
import { IamError } from './errors.ts';
import { policyOfArn } from './find.ts';
import type { Context, Operation, Subject } from './operation.ts';
import { type Form, tagKeys, tags } from './parameters.ts';

type Names = Pick<Context, 'identities' | 'account' | 'caller'>;

/** Throws AccessDenied. Without `terms`, only the root user is allowed. */
export function authorize({ name, subject }: Operation, form: Form, names: Context): void {
  const { terms } = names;
  if (subject === 'anything' || subject === 'bearer') return;
  // As on AWS. Otherwise temporary credentials could create permanent ones.
  if (names.isSession && names.caller.kind !== 'role') {
    throw new IamError(
      'InvalidClientTokenId',
      'The security token included in the request is invalid.',
      'Credentials from GetSessionToken cannot call IAM.',
    );
  }
  if (names.caller.kind === 'root') return;
  const resources = resourcesOf(subject, form, names);
  const contextEntries = contextEntriesOf(name, subject, form, names);
  const refusal = (action: string, reason: string, cause = ''): IamError =>
    new IamError(
      'AccessDenied',
      `User: ${callerArn(names)} is not authorized to perform: ${action} ${reason}`,
      `The request applies to ${resources.join(' and ')}.${cause}`,
    );
  const action = `iam:${name}`;
  const notAllowed = `because no identity-based policy allows the ${action} action`;
  if (terms === undefined) throw refusal(action, notAllowed);
  const decide = (one: string): readonly Decision[] =>
    evaluate(
      terms,
      resources.map((resource) => ({ action: one, resource, contextEntries })),
    );
  const denied = decide(action).find(({ outcome }) => outcome !== 'allow');
  // Clients compare the message, which is the same for every kind of denial. The detail names the policy.
  if (denied !== undefined) throw refusal(action, notAllowed, denied.reason === notAllowed ? '' : ` It is denied ${denied.reason}.`);
  // Policies may grant permissions by tags, so a Deny of tagging also applies to the tags of a new entity.
  const tagging = action.replace(':Create', ':Tag');
  if (tagging === action || tags(form, 'Tags').length === 0) return;
  const forbidden = decide(tagging).find(({ outcome }) => outcome === 'explicit-deny');
  if (forbidden !== undefined) throw refusal(tagging, forbidden.reason);
}

export function callerArn({ identities, account, caller }: Names): string {
  if (caller.kind === 'root') return rootArn(account);
  if (caller.kind === 'bearer') return arnOf(account, 'providers', caller.token.provider);
  if (caller.kind === 'role' && caller.session !== undefined) return sessionArn(account, caller.name, caller.session);
  const kind = caller.kind === 'user' ? 'users' : 'roles';
  return arnOf(account, kind, findNamed<Entity>(identities[kind], caller.name) ?? { name: caller.name, path: '/' });
}

/** The caller's unique id, as in `aws:userid`. */
export function callerId({ identities, account, caller }: Names): string | undefined {
  if (caller.kind === 'user') return findNamed(identities.users, caller.name)?.id;
  if (caller.kind !== 'role') return account;
  const id = findNamed(identities.roles, caller.name)?.id;
  return caller.session === undefined || id === undefined ? id : `${id}:${caller.session}`;
}

/** The parameters that name an entity, and what it will be called. */
const PARAMETERS = {
  user: { kind: 'users', name: 'UserName', newName: 'NewUserName' },
  group: { kind: 'groups', name: 'GroupName', newName: 'NewGroupName' },
  role: { kind: 'roles', name: 'RoleName', newName: '' },
  policy: { kind: 'policies', name: 'PolicyName', newName: '' },
} as const satisfies Record<string, { readonly kind: Kind; readonly name: string; readonly newName: string }>;

/** The condition keys of IAM, from the parameters as the operation parses them. */
function contextEntriesOf(operation: string, subject: Subject, form: Form, names: Names): ContextEntries {
  const requested = tags(form, 'Tags');
  const keys = operation.startsWith('Untag') ? tagKeys(form, 'TagKeys') : requested.map(({ key }) => key);
  return [
    ...requested.flatMap(({ key, value }) => [`aws:requesttag/${key}`, value]),
    ...keys.flatMap((key) => ['aws:tagkeys', key]),
    ...(/^(Attach|Detach)/.test(operation) ? ['iam:policyarn', form.get('PolicyArn') ?? ''] : []),
    ...resourceTagContext(resourceTags(subject, form, names)),
  ];
}

export function resourceTagContext(ofResource: readonly Tag[]): ContextEntries {
  return ofResource.flatMap(({ key, value }) => [`aws:resourcetag/${key}`, value, `iam:resourcetag/${key}`, value]);
}

function resourceTags(subject: Subject, form: Form, { identities, account, caller }: Names): readonly Tag[] {
  const named = (parameter: string): string => form.get(parameter) ?? '';
  const providerArn = named('OpenIDConnectProviderArn');
  const find: Partial<Record<Subject, () => { readonly tags: readonly Tag[] } | undefined>> = {
    user: () => findNamed(identities.users, named('UserName') || (caller.kind === 'user' ? caller.name : '')),
    'owner of a key': () => ownerOfKey(identities, named('AccessKeyId')),
    role: () => findNamed(identities.roles, named('RoleName')),
    policy: () => policyOfArn({ identities, account }, named('PolicyArn')),
    provider: () => findNamed(identities.providers, providerArn.slice(providerArn.indexOf('/') + 1)),
  };
  return find[subject]?.()?.tags ?? [];
}

/** A renamed or moved entity has two ARNs, and the caller needs permission on both. */
function resourcesOf(
  subject: Exclude<Subject, 'anything' | 'bearer'>,
  form: Form,
  { identities, account, caller }: Names,
): readonly string[] {
  const policy = form.get('PolicyArn');
  if (subject === 'list') return ['*'];
  if (subject === 'policy' && policy !== undefined) return [policy];
  if (subject === 'provider') {
    const name = (form.get('Url') ?? '').replace(/^https:\/\//, '');
    return [form.get('OpenIDConnectProviderArn') ?? arnOf(account, 'providers', { name, path: '/' })];
  }
  if (subject === 'owner of a key') {
    const owner = ownerOfKey(identities, form.get('AccessKeyId') ?? '');
    return [owner === undefined ? '*' : arnOf(account, 'users', owner)];
  }
  const { kind, name, newName } = PARAMETERS[subject];
  const named = form.get(name) || (subject === 'user' && caller.kind === 'user' ? caller.name : '');
  const now = findNamed<Entity>(identities[kind], named) ?? { name: named, path: form.get('Path') || '/' };
  const next = { name: form.get(newName) || now.name, path: form.get('NewPath') || now.path };
  return [...new Set([arnOf(account, kind, now), arnOf(account, kind, next)])];
}
