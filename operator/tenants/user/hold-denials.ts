/**
 * A user's policies are written one at a time, and one may be rejected. An additional policy holds their Deny statements meanwhile, or the
 * others would allow more than both the previous and the new spec do.
 */
import { BUCKETS_POLICY, LOCKOUT_POLICY, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import { denyStatements } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import { DENY_ALL, type Grant, listPolicies, putPolicy, readPolicy, removePolicy, writeGrants } from './grants.ts';

const HELD_POLICY = `${RESOURCE_POLICY_PREFIX}held-denials`;

export const DENIED_EVERYTHING = 'the user is denied everything until this is corrected';

type User = { readonly name: string; readonly grants: readonly Grant[] };

/** Like `writeGrants`. While a Deny statement is rejected, the user is denied everything. */
export async function changeGrants(storage: StorageClient, user: User): Promise<readonly string[]> {
  const Statement = (await changingDocuments(storage, user)).flatMap(denialsOf);
  if (Statement.length === 0) return await writeGrants(storage, user);
  const place = { UserName: user.name, PolicyName: HELD_POLICY };
  const denials = JSON.stringify({ Version: '2012-10-17', Statement });
  const document = (await putPolicy(storage, place, denials)) === undefined ? denials : DENY_ALL;
  if (document === DENY_ALL) await putPolicy(storage, place, document);
  const refused = await writeGrants(storage, { ...user, grants: [{ name: HELD_POLICY, document }, ...user.grants] });
  const isMissingDenials = (await changingDocuments(storage, user)).flatMap(denialsOf).length > 0;
  if (!isMissingDenials) await removePolicy(storage, place);
  return isMissingDenials && document === DENY_ALL ? [...refused, DENIED_EVERYTHING] : refused;
}

/** Both versions of each of `spec.policies` that the cluster does not have yet, or still has. */
async function changingDocuments(storage: StorageClient, { name: UserName, grants }: User): Promise<readonly string[]> {
  const names = new Set([...(await listPolicies(storage, UserName)), ...grants.map(({ name }) => name)]);
  const documents: string[] = [];
  for (const PolicyName of names) {
    if (!PolicyName.startsWith(RESOURCE_POLICY_PREFIX) || [BUCKETS_POLICY, LOCKOUT_POLICY, HELD_POLICY].includes(PolicyName)) continue;
    const before = (await readPolicy(storage, { UserName, PolicyName })) ?? '';
    const after = grants.find(({ name }) => name === PolicyName)?.document ?? '';
    if (before !== after) documents.push(before, after);
  }
  return documents;
}

/** A malformed Deny yields a statement that the cluster rejects. A Sid must be unique, so it is dropped. */
export function denialsOf(document: string): readonly object[] {
  const malformed = /deny/i.test(document) ? [{}] : [];
  return denyStatements(document)?.map((statement) => ({ ...statement, Sid: undefined })) ?? malformed;
}
