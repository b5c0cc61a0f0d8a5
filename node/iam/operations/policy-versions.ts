/** The operations on policy versions. The default version is in effect; the others allow a rollback. */
import { type Policy, type PolicyVersion, withEntity } from '../../identity/identities.ts';
import { encodeDocument, versionContent } from '../contents.ts';
import { lengthOf, readPolicy } from '../documents.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findOwnPolicy, findPolicy } from '../find.ts';
import { operation } from '../operation.ts';
import { pageOf, pageParameters } from '../pages.ts';
import { arn, document, flag, required, versionId } from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

const MAX_VERSIONS = QUOTAS.VersionsPerPolicyQuota;
const MAX_BYTES = QUOTAS.PolicySizeQuota;

const policy = { PolicyArn: required(arn) } as const;
const version = { ...policy, VersionId: required(versionId) } as const;

export function requireShort(text: string): void {
  if (lengthOf([text]) > MAX_BYTES) throw limitExceeded('PolicySize', MAX_BYTES);
}

function findVersion({ versions }: Policy, id: string): PolicyVersion {
  const found = versions.find(({ number }) => `v${number}` === id);
  if (found === undefined) throw new IamError('NoSuchEntity', `Policy version ${id} does not exist.`);
  return found;
}

/** A name by which lists of versions are in this order. */
const newestFirst = ({ number }: PolicyVersion): string => String(1_000_000 - number);

export const policyVersions = [
  operation({
    name: 'CreatePolicyVersion',
    subject: 'policy',
    parameters: { ...policy, PolicyDocument: required(document), SetAsDefault: flag },
    run: ({ PolicyArn, PolicyDocument, SetAsDefault }, context) => {
      const found = findOwnPolicy(context, PolicyArn);
      if (found.versions.length >= MAX_VERSIONS) {
        const rest = 'Before you create a new version, you must delete an existing version.';
        throw new IamError('LimitExceeded', `A managed policy can have up to ${MAX_VERSIONS} versions. ${rest}`);
      }
      const number = found.newest + 1;
      const made: PolicyVersion = { ...readPolicy(PolicyDocument), number, createdMs: context.nowMs };
      requireShort(PolicyDocument);
      const current = SetAsDefault ? number : found.current;
      const next: Policy = { ...found, versions: [...found.versions, made], newest: number, current };
      return { identities: withEntity(context.identities, 'policies', next), result: { PolicyVersion: versionContent(made, next) } };
    },
  }),
  operation({
    name: 'GetPolicyVersion',
    subject: 'policy',
    parameters: version,
    run: ({ PolicyArn, VersionId }, context) => {
      const found = findPolicy(context, PolicyArn);
      const one = findVersion(found, VersionId);
      return { result: { PolicyVersion: { Document: encodeDocument(one.document), ...versionContent(one, found) } } };
    },
  }),
  operation({
    name: 'ListPolicyVersions',
    subject: 'policy',
    parameters: { ...policy, ...pageParameters },
    run: ({ PolicyArn, ...page }, context) => {
      const found = findPolicy(context, PolicyArn);
      const { members, end } = pageOf(found.versions, page, { nameOf: newestFirst, show: (one) => versionContent(one, found) });
      return { result: { Versions: members, ...end } };
    },
  }),
  operation({
    name: 'SetDefaultPolicyVersion',
    subject: 'policy',
    parameters: version,
    run: ({ PolicyArn, VersionId }, context) => {
      const found = findOwnPolicy(context, PolicyArn);
      const { number } = findVersion(found, VersionId);
      return { identities: withEntity(context.identities, 'policies', { ...found, current: number }) };
    },
  }),
  operation({
    name: 'DeletePolicyVersion',
    subject: 'policy',
    parameters: version,
    run: ({ PolicyArn, VersionId }, context) => {
      const found = findOwnPolicy(context, PolicyArn);
      const gone = findVersion(found, VersionId);
      if (gone.number === found.current) throw new IamError('DeleteConflict', 'Cannot delete the default version of a policy.');
      const versions = found.versions.filter((one) => one !== gone);
      return { identities: withEntity(context.identities, 'policies', { ...found, versions }) };
    },
  }),
];
