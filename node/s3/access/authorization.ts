/**
 * The part of authorization that is left to the control plane: permissions that depend on a request's body, and conditions on the tags of the
 * version that an operation reads or changes. The data plane has checked everything else (`native/http/src/access`).
 */
import { evaluate } from '../../engine/access.ts';
import type { AccessTerms, ContextEntries, Decision, Permission } from '../../engine/addon.ts';
import type { ObjectHead, ObjectPlace, Primitives, Tag } from '../../engine/primitives.ts';
import { hasExistingTags } from '../../policy/condition-keys.ts';
import { S3Error, toS3Error } from '../errors.ts';
import type { ObjectRequest, Operation } from '../operation.ts';
import { versionOf } from '../request/version-id.ts';
import type { S3Service } from '../service.ts';

/** Each attempt fails only because another change was made. */
const ATTEMPTS = 8;

export function s3Arn(bucket: string, key?: string): string {
  return `arn:aws:s3:::${bucket}${key === undefined ? '' : `/${key}`}`;
}

/** The error for a permission that is not allowed, worded as in the data plane. */
export function denialOf(terms: AccessTerms, { action, resource }: Permission, decision: Decision | undefined): S3Error | undefined {
  if (decision?.outcome === 'allow') return undefined;
  if (terms.arn === undefined || decision === undefined) return new S3Error('AccessDenied');
  const message = `User: ${terms.arn} is not authorized to perform: ${action} on resource: "${resource}" ${decision.reason}`;
  return new S3Error('AccessDenied', message);
}

/** The error for the first of these permissions that is not allowed. */
export function firstDenial(terms: AccessTerms, permissions: readonly Permission[]): S3Error | undefined {
  const decisions = evaluate(terms, permissions);
  return permissions.map((permission, index) => denialOf(terms, permission, decisions[index])).find((denial) => denial !== undefined);
}

/** The same permission with the tags of the stored object. */
export function withObjectTags(permission: Permission, tags: readonly Tag[]): Permission {
  const ofTags = tags.flatMap(({ key, value }) => [`s3:ExistingObjectTag/${key}`, value]);
  return { ...permission, contextEntries: [...(permission.contextEntries ?? []), ...ofTags] };
}

/** The condition keys for tags that a request sets. */
export function requestTagContext(tags: readonly Tag[]): ContextEntries {
  return tags.flatMap(({ key, value }) => [`s3:RequestObjectTag/${key}`, value, 's3:RequestObjectTagKeys', key]);
}

/** The tags of a version; none if it does not exist. */
export async function storedTags(primitives: Primitives, { bucket, key, version }: ObjectPlace): Promise<readonly Tag[]> {
  try {
    return (await primitives.headObject(bucket, key, version)).tags;
  } catch (error) {
    if (['NoSuchKey', 'NoSuchVersion', 'MethodNotAllowed'].includes(toS3Error(error)?.code ?? '')) return [];
    throw error;
  }
}

/**
 * Completes a provisional authorization, or throws AccessDenied. Returns the service for the operation's handler: its primitives evaluate the policies
 * again for each version that they read or change, which may have replaced the one that was authorized.
 */
export async function completeAuthorization(operation: Operation, request: ObjectRequest, service: S3Service): Promise<S3Service> {
  const { terms, bucket, key } = request;
  if (terms?.isProvisional !== true) return service;
  const { primitives } = service;
  const contextEntries = operation.bodyContext?.(request);
  const permissions = (terms.actions ?? []).map((action) => ({ action, resource: s3Arn(bucket, key), contextEntries }));
  const check = (tags: readonly Tag[]): void => {
    const denial = firstDenial(
      terms,
      permissions.map((permission) => withObjectTags(permission, tags)),
    );
    if (denial !== undefined) throw denial;
  };
  const tagged = permissions.filter(({ action }) => hasExistingTags(action));
  const readsTags = evaluate(terms, tagged).some(({ readsObjectTags }) => readsObjectTags);
  check(readsTags ? await storedTags(primitives, { bucket, key, version: versionOf(request) }) : []);
  return readsTags ? { ...service, primitives: checking(primitives, check) } : service;
}

function checking(primitives: Primitives, check: (tags: readonly Tag[]) => void): Primitives {
  const headObject = async (...place: Parameters<Primitives['headObject']>): Promise<ObjectHead> => {
    const head = await primitives.headObject(...place);
    check(head.tags);
    return head;
  };
  return {
    ...primitives,
    headObject,
    async objectParts(...place) {
      const found = await primitives.objectParts(...place);
      check(found.head.tags);
      return found;
    },
    async replaceTags(place, tags) {
      for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
        const { tags: expected } = await headObject(place.bucket, place.key, place.version);
        try {
          return await primitives.replaceTags(place, tags, expected);
        } catch (error) {
          if (toS3Error(error)?.code !== 'PreconditionFailed') throw error;
        }
      }
      throw new S3Error('OperationAborted');
    },
  };
}
