/** The policies of a user or role by name, and the terms under which a request of theirs would be evaluated. */
import type { AccessTerms } from '../engine/addon.ts';
import { resourceTagContext } from '../iam/authorization.ts';
import { IamError } from '../iam/errors.ts';
import type { Caller } from '../iam/operation.ts';
import { arnOf } from '../identity/arns.ts';
import { findById, findNamed, type Holder, type Identities, type Role, type User } from '../identity/identities.ts';
import { defaultVersion, policyById } from '../identity/signers.ts';
import { type Principal, requirePermission } from './caller.ts';

export type NamedPolicy = { readonly name: string; readonly source: string; readonly statements: string };
type Directory = { readonly identities: Identities; readonly account: string };

const SIMULATE = 'iam:SimulatePrincipalPolicy';
/** The condition keys that describe who signed a request. */
const OF_SIGNER = /^(aws:(principal(arn|tag\/|type)|user(id|name)|multifactorauthpresent)|openlake:legacyname)/;

/** The identity-based policies that apply to a caller. */
export function policiesOfCaller(identities: Identities, caller: Caller): readonly NamedPolicy[] {
  const of = (kind: string, { name: holder, inline, attached }: Holder & { readonly name: string }): readonly NamedPolicy[] => [
    ...inline.map(({ name, statements }) => ({ name, source: `Inline policy of ${kind} ${holder}`, statements })),
    ...attached
      .flatMap((id) => policyById(identities, id) ?? [])
      .map((policy) => ({
        name: policy.name,
        source: `Attached to ${kind} ${holder}`,
        statements: defaultVersion(policy)?.statements ?? '',
      })),
  ];
  const entity = entityOf(identities, caller);
  if (entity === undefined) return [];
  const groups = 'groups' in entity ? entity.groups.flatMap((id) => findById(identities.groups, id) ?? []) : [];
  return [...of(caller.kind, entity), ...groups.flatMap((group) => of('group', group))];
}

/** The user or role with this ARN, as if it had sent the request of `asker`. Throws unless `asker` may simulate it. */
export function simulatedPrincipal(asker: Principal, arn: string, { identities, account }: Directory): Principal {
  const [, kind, name = ''] = /^arn:aws:iam::\d+:(user|role)\/(?:.*\/)?([^/]+)$/.exec(arn) ?? [];
  if (kind !== 'user' && kind !== 'role') {
    throw new IamError('ValidationError', `PrincipalArn is "${arn}", expected the ARN of a user or role.`);
  }
  if (cannotCallIam(asker)) throw new IamError('AccessDenied', 'Credentials from GetSessionToken cannot simulate another principal.');
  const named = entityOf(identities, { kind, name });
  const entity = named !== undefined && arnOf(account, `${kind}s`, named) === arn ? named : undefined;
  requirePermission(asker, SIMULATE, arn, resourceTagContext(entity?.tags ?? []));
  if (entity === undefined) throw new IamError('NoSuchEntity', `${arn} does not exist.`);
  const caller = { kind, name: entity.name } as const;
  const { contextEntries } = asker.terms;
  const terms: AccessTerms = {
    principal: `${kind} ${entity.name}`,
    arn,
    identity: policiesOfCaller(identities, caller)
      .map(({ statements }) => statements)
      .join(''),
    contextEntries: [
      ...contextEntries.filter((_, index) => !OF_SIGNER.test(contextEntries[index - (index % 2)] ?? '')),
      ...Object.entries({
        'aws:principalarn': arn,
        'aws:userid': entity.id,
        'aws:principaltype': kind === 'user' ? 'User' : 'AssumedRole',
      }).flat(),
      ...(kind === 'user' ? ['aws:username', entity.name] : ['aws:multifactorauthpresent', 'false']),
      ...(entity.legacyName === undefined ? [] : ['openlake:legacyname', entity.legacyName.slice(entity.legacyName.lastIndexOf('/') + 1)]),
      ...entity.tags.flatMap(({ key, value }) => [`aws:principaltag/${key}`, value]),
    ],
  };
  return { caller, terms, isSession: kind === 'role' };
}

/** Whether the credentials are from GetSessionToken. */
export function cannotCallIam({ caller, isSession }: Principal): boolean {
  return isSession && caller.kind !== 'role';
}

function entityOf(identities: Identities, caller: Caller): User | Role | undefined {
  if (caller.kind === 'user') return findNamed(identities.users, caller.name);
  return caller.kind === 'role' ? findNamed(identities.roles, caller.name) : undefined;
}
