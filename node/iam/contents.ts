/** The representation of users, groups, roles and policies in responses. */
import { rateLimitFields } from '../client/rate-limits.ts';
import { arnOf } from '../identity/arns.ts';
import {
  countHolders,
  type Entity,
  type Group,
  type Identities,
  type Kind,
  type Policy,
  type PolicyVersion,
  type Role,
  type Tag,
  type User,
} from '../identity/identities.ts';
import { withCurrentPrincipals } from '../identity/people.ts';
import { uriEncode } from '../text/escape.ts';
import { RATE_LIMIT_SOURCES, type RateLimits } from '../text/rate-limit.ts';
import { formatTimestamp } from '../text/time.ts';
import type { XmlContent } from '../xml/writer.ts';
import type { Context } from './operation.ts';

/** A policy comes back as it was put, in the characters that a URL may have (RFC 3986). */
export function encodeDocument(document: string): string {
  return uriEncode(document);
}

/** Nothing where there are none: only lists of tags have an empty element. */
export function tagsContent(tags: readonly Tag[]): XmlContent {
  return tags.length === 0 ? {} : { Tags: { member: tags.map(({ key, value }) => ({ Key: key, Value: value })) } };
}

/** Nothing where there are none, as in AWS's responses. */
export function rateLimitsContent(limits: RateLimits = {}): XmlContent {
  const member = RATE_LIMIT_SOURCES.flatMap((Source) => (limits[Source] ? [{ Source, ...rateLimitFields(limits[Source]) }] : []));
  return member.length === 0 ? {} : { RateLimits: { member } };
}

function common(account: string, kind: Kind, entity: Entity, word: string): XmlContent {
  const { path, name, id, createdMs } = entity;
  return {
    Path: path,
    [`${word}Name`]: name,
    [`${word}Id`]: id,
    Arn: arnOf(account, kind, entity),
    CreateDate: formatTimestamp(createdMs),
  };
}

export function userContent(account: string, user: User): XmlContent {
  return common(account, 'users', user, 'User');
}

export function groupContent(account: string, group: Group): XmlContent {
  return common(account, 'groups', group, 'Group');
}

export function roleContent(context: Pick<Context, 'identities' | 'account'>, role: Role): XmlContent {
  return {
    ...common(context.account, 'roles', role, 'Role'),
    AssumeRolePolicyDocument: encodeDocument(withCurrentPrincipals(context, role.trust, role.trustBindings ?? {})),
    Description: role.description === '' ? undefined : role.description,
    MaxSessionDuration: role.sessionSeconds,
  };
}

export function policyContent(account: string, policy: Policy, identities: Identities): XmlContent {
  return {
    ...common(account, 'policies', policy, 'Policy'),
    DefaultVersionId: `v${policy.current}`,
    AttachmentCount: countHolders(identities, policy.id),
    PermissionsBoundaryUsageCount: 0,
    IsAttachable: true,
    UpdateDate: formatTimestamp(policy.versions.at(-1)?.createdMs ?? policy.createdMs),
  };
}

export function versionContent(version: PolicyVersion, { current }: Policy): XmlContent {
  return { VersionId: `v${version.number}`, IsDefaultVersion: version.number === current, CreateDate: formatTimestamp(version.createdMs) };
}
