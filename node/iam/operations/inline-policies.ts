/** Puts, gets, deletes and lists the inline policies of users, groups and roles. */

import { type Holder, type HolderKind, type User, withPolicies } from '../../identity/identities.ts';
import { NAMESPACE_TAG, RESOURCE_POLICY_PREFIX } from '../../names/namespace-protocol.ts';
import { encodeDocument } from '../contents.ts';
import { lengthOf, readPolicy } from '../documents.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findHolder, holderWords } from '../find.ts';
import { type Operation, operation } from '../operation.ts';
import { pageOf, pageParameters } from '../pages.ts';
import { anyName, document, holderName, required } from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

/** The total size of an entity's inline policies. */
const MAX_BYTES = {
  users: QUOTAS.UserPolicySizeQuota,
  groups: QUOTAS.GroupPolicySizeQuota,
  roles: QUOTAS.RolePolicySizeQuota,
} as const;

/**
 * The policies that the operator writes for an OpenLakeUser (operator/tenants/access), recognized by the user's tag and their names. A
 * resource can exceed AWS's size limit, so they are counted separately. Each may be as large as a bucket policy.
 */
const OF_RESOURCE = { tag: NAMESPACE_TAG, prefix: RESOURCE_POLICY_PREFIX, maximumBytes: 20_480, maximumPolicies: 16 } as const;

export const inlinePolicies = [...operationsOn('users'), ...operationsOn('groups'), ...operationsOn('roles')];

function operationsOn(kind: HolderKind): readonly Operation[] {
  const { word, subject } = holderWords[kind];
  const of = { holder: holderName(word) } as const;
  const named = { ...of, PolicyName: required(anyName) } as const;
  const findPolicy = ({ inline }: Holder, wanted: string): Holder['inline'][number] => {
    const policy = inline.find(({ name }) => name === wanted);
    if (policy !== undefined) return policy;
    throw new IamError('NoSuchEntity', `The ${subject} policy with name ${wanted} cannot be found.`);
  };
  return [
    operation({
      name: `Put${word}Policy`,
      subject,
      parameters: { ...named, PolicyDocument: required(document) },
      run: ({ holder, PolicyName, PolicyDocument }, { identities }) => {
        const found: Holder = findHolder(identities, kind, holder);
        const { id, inline } = found;
        const policy = { name: PolicyName, ...readPolicy(PolicyDocument) };
        const isThere = inline.some((one) => one.name === PolicyName);
        const next = isThere ? inline.map((one) => (one.name === PolicyName ? policy : one)) : [...inline, policy];
        requireRoom(kind, { ...found, inline: next }, policy);
        return { identities: withPolicies(identities, kind, { id, inline: next }) };
      },
    }),
    operation({
      name: `Get${word}Policy`,
      subject,
      parameters: named,
      run: ({ holder, PolicyName }, { identities }) => {
        const found: Holder = findHolder(identities, kind, holder);
        const policy = findPolicy(found, PolicyName);
        return { result: { [`${word}Name`]: found.name, PolicyName: policy.name, PolicyDocument: encodeDocument(policy.document) } };
      },
    }),
    operation({
      name: `List${word}Policies`,
      subject,
      parameters: { ...of, ...pageParameters },
      run: ({ holder, ...page }, { identities }) => {
        const { inline }: Holder = findHolder(identities, kind, holder);
        const { members, end } = pageOf(inline, page, { nameOf: ({ name }) => name, show: ({ name }) => name });
        return { result: { PolicyNames: members, ...end } };
      },
    }),
    operation({
      name: `Delete${word}Policy`,
      subject,
      parameters: named,
      run: ({ holder, PolicyName }, { identities }) => {
        const found: Holder = findHolder(identities, kind, holder);
        const gone = findPolicy(found, PolicyName);
        return { identities: withPolicies(identities, kind, { id: found.id, inline: found.inline.filter((one) => one !== gone) }) };
      },
    }),
  ];
}

/** Throws if there is no room for `policy`, which the holder has already. */
function requireRoom(kind: HolderKind, holder: Holder & Partial<Pick<User, 'tags'>>, policy: Holder['inline'][number]): void {
  const hasResource = kind === 'users' && holder.tags?.some(({ key }) => key === OF_RESOURCE.tag) === true;
  const ofResource = holder.inline.filter(({ name }) => hasResource && name.startsWith(OF_RESOURCE.prefix));
  const isOfResource = ofResource.includes(policy);
  if (isOfResource && ofResource.length > OF_RESOURCE.maximumPolicies)
    throw limitExceeded('ResourcePoliciesPerUser', OF_RESOURCE.maximumPolicies);
  const counted = isOfResource ? [policy] : holder.inline.filter((one) => !ofResource.includes(one));
  const maximumBytes = isOfResource ? OF_RESOURCE.maximumBytes : MAX_BYTES[kind];
  if (lengthOf(counted.map((one) => one.document)) <= maximumBytes) return;
  throw new IamError(
    'LimitExceeded',
    `Maximum policy size of ${maximumBytes} bytes exceeded for ${holderWords[kind].subject} ${holder.name}`,
  );
}
