/**
 * GetAccountAuthorizationDetails: users, groups, roles and policies with their relationships, in one list. Unlike on AWS, each user also has
 * `AccessKeyMetadata`, as in ListAccessKeys, and users and roles have their `RateLimits`; AWS's tools ignore both.
 */
import { arnOf } from '../../identity/arns.ts';
import {
  countHolders,
  type Entity,
  findById,
  type Group,
  type Holder,
  listEntities,
  type Policy,
  type Role,
  type User,
} from '../../identity/identities.ts';
import { managedPolicies } from '../../identity/managed-policies.ts';
import { policyById } from '../../identity/signers.ts';
import type { XmlContent } from '../../xml/writer.ts';
import {
  encodeDocument,
  groupContent,
  policyContent,
  rateLimitsContent,
  roleContent,
  tagsContent,
  userContent,
  versionContent,
} from '../contents.ts';
import { type Context, operation } from '../operation.ts';
import { chained, chainedName, firstOf, pageFrom, pageParameters, sortedByName } from '../pages.ts';
import { listOf, oneOf } from '../parameters.ts';
import { keyContent } from './access-keys.ts';

const FILTERS = { User: 'users', Group: 'groups', Role: 'roles', LocalManagedPolicy: 'policies', AWSManagedPolicy: 'awsPolicies' } as const;
type Section = (typeof FILTERS)[keyof typeof FILTERS];

/** A page ends early once its entities have this much JSON, so that one reply does not occupy the control plane for long. */
const MAX_PAGE_BYTES = 256 << 10;

export const authorizationDetails = operation({
  name: 'GetAccountAuthorizationDetails',
  showsKeys: true,
  subject: 'list',
  parameters: { Filter: listOf(oneOf(...Object.keys(FILTERS)), { most: 5 }), ...pageParameters },
  run: ({ Filter, Marker, MaxItems }, context) => {
    const sections = Object.entries(FILTERS).flatMap(([word, section]) => (Filter.length === 0 || Filter.includes(word) ? [section] : []));
    const list = chained(sections, (section, from) => listSection(context, section, from));
    const query = { Marker, MaxItems };
    const presentation = { nameOf: chainedName, show: () => undefined };
    let bytes = 0;
    const fitting = firstOf(pageFrom(list, query, presentation).page, MaxItems, ({ one }) => {
      const hasRoom = bytes < MAX_PAGE_BYTES;
      if (hasRoom) bytes += JSON.stringify(one).length;
      return hasRoom;
    });
    const { page, end } = pageFrom(list, { Marker, MaxItems: Math.max(1, fitting.length) }, presentation);
    const of = (...wanted: readonly Section[]): readonly Entity[] => page.filter(({ kind }) => wanted.includes(kind)).map(({ one }) => one);
    const lists = {
      UserDetailList: { member: of('users').map((one) => userDetail(one as User, context)) },
      GroupDetailList: { member: of('groups').map((one) => groupDetail(one as Group, context)) },
      RoleDetailList: { member: of('roles').map((one) => roleDetail(one as Role, context)) },
      Policies: { member: of('policies', 'awsPolicies').map((one) => policyDetail(one as Policy, context)) },
    };
    return { result: { ...lists, ...end } };
  },
});

/** As on AWS, only those of its managed policies are listed that are attached. */
function listSection({ identities }: Context, section: Section, from: string): Iterable<Entity> {
  if (section !== 'awsPolicies') return listEntities(identities, section, { from });
  const attached = managedPolicies.filter(({ id }) => countHolders(identities, id) > 0);
  return sortedByName(attached, ({ name }) => name);
}

function policiesContent(listName: string, { inline, attached }: Holder, { identities, account }: Context): XmlContent {
  const own = sortedByName(inline, ({ name }) => name);
  const managed = sortedByName(
    attached.flatMap((id) => policyById(identities, id) ?? []),
    ({ name }) => name,
  );
  return {
    [listName]: { member: own.map(({ name, document }) => ({ PolicyName: name, PolicyDocument: encodeDocument(document) })) },
    AttachedManagedPolicies: { member: managed.map((one) => ({ PolicyName: one.name, PolicyArn: arnOf(account, 'policies', one) })) },
  };
}

function userDetail(user: User, context: Context): XmlContent {
  const groups = user.groups.flatMap((id) => findById(context.identities.groups, id)?.name ?? []);
  return {
    ...userContent(context.account, user),
    ...policiesContent('UserPolicyList', user, context),
    GroupList: { member: sortedByName(groups, (name) => name) },
    ...tagsContent(user.tags),
    ...rateLimitsContent(user.rateLimits),
    AccessKeyMetadata: { member: sortedByName(user.keys, ({ id }) => id).map((key) => keyContent(user, key, context.nowMs)) },
  };
}

function groupDetail(group: Group, context: Context): XmlContent {
  return { ...groupContent(context.account, group), ...policiesContent('GroupPolicyList', group, context) };
}

function roleDetail(role: Role, context: Context): XmlContent {
  const policies = policiesContent('RolePolicyList', role, context);
  return {
    ...roleContent(context, role),
    InstanceProfileList: { member: [] },
    ...policies,
    ...tagsContent(role.tags),
    ...rateLimitsContent(role.rateLimits),
  };
}

function policyDetail(policy: Policy, { identities, account }: Context): XmlContent {
  const versions = policy.versions.toReversed().map((one) => ({ Document: encodeDocument(one.document), ...versionContent(one, policy) }));
  return {
    ...policyContent(account, policy, identities),
    Description: policy.description || undefined,
    PolicyVersionList: { member: versions },
  };
}
