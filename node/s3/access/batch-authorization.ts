/** Authorizes each key of DeleteObjects as the equivalent DeleteObject request (`native/http/src/access/needs.rs`). */
import { evaluate } from '../../engine/access.ts';
import type { Permission } from '../../engine/addon.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { Semaphore } from '../../engine/semaphore.ts';
import { hasExistingTags } from '../../policy/condition-keys.ts';
import { type S3Error, toS3Error } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { bypassesGovernance } from '../settings/object-lock.ts';
import { denialOf, s3Arn, storedTags, withObjectTags } from './authorization.ts';

/** `etag`: the one that the object must have, as the client wrote it. */
export type NamedObject = { readonly key: string; readonly version: string | undefined; readonly etag?: string };

const READS_AT_ONCE = 32;

/** The error of each object that the caller may not delete. */
export async function deniedDeletes<Name extends NamedObject>(
  request: BucketRequest,
  names: readonly Name[],
  primitives: Primitives,
): Promise<ReadonlyMap<Name, S3Error>> {
  const { terms, bucket } = request;
  if (terms === undefined) return new Map();
  const needs = names.flatMap((name) => permissionsOf(request, name).map((permission) => ({ name, permission })));
  const decisions = evaluate(
    terms,
    needs.map(({ permission }) => permission),
  );
  const reads = new Semaphore(READS_AT_ONCE);
  const denials = await Promise.all(
    needs.map(async ({ name, permission }, index) => {
      let decision = decisions[index];
      if (decision?.readsObjectTags === true && hasExistingTags(permission.action)) {
        const tags = await reads.run(() => storedTags(primitives, { bucket, key: name.key }));
        [decision] = evaluate(terms, [withObjectTags(permission, tags)]);
      }
      // A caller who may list a key learns that it is missing, even without permission to read it.
      if (permission.action === 's3:GetObject' && decision?.outcome === 'implicit-deny' && deniedListings(request, [name.key]).size === 0) {
        const failure = await reads.run(() => primitives.headObject(bucket, name.key)).then(() => undefined, toS3Error);
        if (failure?.code === 'NoSuchKey') return failure;
      }
      return denialOf(terms, permission, decision);
    }),
  );
  const denied = new Map<Name, S3Error>();
  for (const [index, { name }] of needs.entries()) {
    const denial = denials[index];
    if (denial !== undefined && !denied.has(name)) denied.set(name, denial);
  }
  return denied;
}

/** The error of each of these missing keys that the caller may not list, and so may not learn to be missing. */
export function deniedListings({ terms, bucket }: BucketRequest, keys: readonly string[]): ReadonlyMap<string, S3Error> {
  if (terms === undefined || terms.principal === 'root' || keys.length === 0) return new Map();
  const listing = { action: 's3:ListBucket', resource: s3Arn(bucket) };
  const decisions = evaluate(
    terms,
    keys.map((key) => ({ ...listing, contextEntries: ['s3:prefix', key, 's3:delimiter', ''] })),
  );
  return new Map(
    keys.flatMap((key, index) => {
      const denial = denialOf(terms, listing, decisions[index]);
      return denial === undefined ? [] : [[key, denial] as const];
    }),
  );
}

function permissionsOf({ bucket, headers }: BucketRequest, { key, version, etag }: NamedObject): readonly Permission[] {
  const resource = s3Arn(bucket, key);
  const contextEntries = [
    ...(version === undefined ? [] : ['s3:versionid', version]),
    ...(etag === undefined ? [] : ['s3:if-match', etag]),
  ];
  const testsContent = etag !== undefined && etag.replaceAll('"', '') !== '*';
  return [
    { action: version === undefined ? 's3:DeleteObject' : 's3:DeleteObjectVersion', resource, contextEntries },
    ...(version !== undefined && bypassesGovernance(headers) ? [{ action: 's3:BypassGovernanceRetention', resource, contextEntries }] : []),
    ...(testsContent ? [{ action: 's3:GetObject', resource }] : []),
  ];
}
