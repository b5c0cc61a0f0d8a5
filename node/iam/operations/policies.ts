/** The operations on managed policies. */
import {
  countHolders,
  type HolderKind,
  listEntities,
  listHolders,
  type Policy,
  withEntity,
  withoutEntity,
} from '../../identity/identities.ts';
import { managedPolicies } from '../../identity/managed-policies.ts';
import { policyContent, tagsContent } from '../contents.ts';
import { readPolicy } from '../documents.ts';
import { IamError } from '../errors.ts';
import { findOwnPolicy, findPolicy, holderWords, requireFree, uniqueName } from '../find.ts';
import { operation } from '../operation.ts';
import { chained, chainedName, firstOf, pageFrom, pageParameters, sortedByName } from '../pages.ts';
import {
  anyName,
  arn,
  description,
  document,
  flag,
  oneOf,
  optional,
  path,
  policyPath,
  required,
  tags,
  withDefault,
} from '../parameters.ts';
import { requireShort } from './policy-versions.ts';

const policy = { PolicyArn: required(arn) } as const;
/** Permissions boundaries are not implemented, so lists of them are empty. */
const usage = { PolicyUsageFilter: withDefault(oneOf('PermissionsPolicy', 'PermissionsBoundary'), 'PermissionsPolicy') } as const;

const KINDS = ['groups', 'roles', 'users'] as const satisfies readonly HolderKind[];

export const policies = [
  operation({
    name: 'CreatePolicy',
    subject: 'policy',
    parameters: {
      PolicyName: required(anyName),
      Path: withDefault(policyPath, '/'),
      PolicyDocument: required(document),
      Description: withDefault(description, ''),
      Tags: tags,
    },
    run: ({ PolicyName: name, Path, PolicyDocument, Description, Tags }, { identities, account, nowMs, fresh }) => {
      requireFree(identities, 'policies', name);
      const version = { ...readPolicy(PolicyDocument), number: 1, createdMs: nowMs };
      requireShort(PolicyDocument);
      const entity = { id: `ANPA${fresh.letters}`, name, path: Path, createdMs: nowMs };
      const made: Policy = { ...entity, tags: Tags, description: Description, versions: [version], newest: 1, current: 1 };
      const next = withEntity(identities, 'policies', made);
      return { identities: next, result: { Policy: { ...policyContent(account, made, next), ...tagsContent(Tags) } } };
    },
  }),
  operation({
    name: 'GetPolicy',
    subject: 'policy',
    parameters: policy,
    run: ({ PolicyArn }, context) => {
      const found = findPolicy(context, PolicyArn);
      const content = policyContent(context.account, found, context.identities);
      return { result: { Policy: { ...content, Description: found.description || undefined, ...tagsContent(found.tags) } } };
    },
  }),
  operation({
    name: 'ListPolicies',
    subject: 'list',
    parameters: {
      Scope: withDefault(oneOf('All', 'AWS', 'Local'), 'All'),
      OnlyAttached: flag,
      PathPrefix: withDefault(policyPath, '/'),
      ...usage,
      ...pageParameters,
    },
    run: ({ Scope, OnlyAttached, PathPrefix, PolicyUsageFilter, ...page }, { identities, account }) => {
      const isWanted = ({ id, path: own }: Policy): boolean =>
        own.startsWith(PathPrefix) && (!OnlyAttached || countHolders(identities, id) > 0);
      const found = (after: string): readonly Policy[] => {
        if (PolicyUsageFilter !== 'PermissionsPolicy') return [];
        const local = listEntities(identities, 'policies', { from: after.split(' ')[0], pathPrefix: PathPrefix });
        // Besides the page: the last policy of the previous one, and the first of the next.
        const nearby = Scope === 'AWS' ? [] : firstOf(local, page.MaxItems + 2, isWanted);
        return sortedByName([...nearby, ...(Scope === 'Local' ? [] : managedPolicies.filter(isWanted))], uniqueName);
      };
      const { members, end } = pageFrom(found, page, { nameOf: uniqueName, show: (one) => policyContent(account, one, identities) });
      return { result: { Policies: members, ...end } };
    },
  }),
  operation({
    name: 'DeletePolicy',
    subject: 'policy',
    parameters: policy,
    run: ({ PolicyArn }, context) => {
      const { identities } = context;
      const found = findOwnPolicy(context, PolicyArn);
      if (countHolders(identities, found.id) > 0) {
        throw new IamError('DeleteConflict', 'Cannot delete a policy attached to entities.');
      }
      if (found.versions.length > 1) {
        const rest = "Before you delete a policy, you must delete the policy's versions. The default version is deleted with the policy.";
        throw new IamError('DeleteConflict', `This policy has more than one version. ${rest}`);
      }
      return { identities: withoutEntity(identities, 'policies', found) };
    },
  }),
  operation({
    name: 'ListEntitiesForPolicy',
    subject: 'policy',
    parameters: {
      ...policy,
      EntityFilter: optional(oneOf('User', 'Role', 'Group', 'LocalManagedPolicy', 'AWSManagedPolicy')),
      PathPrefix: withDefault(path, '/'),
      ...usage,
      ...pageParameters,
    },
    run: ({ PolicyArn, EntityFilter, PathPrefix, PolicyUsageFilter, ...page }, context) => {
      const { id } = findPolicy(context, PolicyArn);
      const wanted = KINDS.filter((kind) => EntityFilter === undefined || EntityFilter === holderWords[kind].word);
      const found = chained(PolicyUsageFilter === 'PermissionsPolicy' ? wanted : [], (kind, from) =>
        listHolders(context.identities, kind, { policyId: id, from }),
      );
      const { page: shown, end } = pageFrom(found, page, {
        nameOf: chainedName,
        show: () => undefined,
        isWanted: ({ one }) => one.path.startsWith(PathPrefix),
      });
      const lists = KINDS.map((kind) => {
        const { word } = holderWords[kind];
        const members = shown.filter((each) => each.kind === kind);
        return [`Policy${word}s`, { member: members.map(({ one }) => ({ [`${word}Name`]: one.name, [`${word}Id`]: one.id })) }] as const;
      });
      return { result: { ...Object.fromEntries(lists), ...end } };
    },
  }),
];
