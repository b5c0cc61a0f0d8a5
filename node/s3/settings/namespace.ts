/**
 * The Kubernetes namespace that owns a bucket; the operator lets only that namespace's resources manage it. These operations are an
 * extension of S3, and only the root user may call them, whatever a policy allows.
 */
import type { RawCache } from '../../engine/addon.ts';
import { MANAGED_SETTINGS } from '../../names/namespace-protocol.ts';
import { createForNamespace } from '../creation/for-namespace.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { writeManaged } from '../namespace/managed-settings.ts';
import { moveBucket } from '../namespace/move-bucket.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply } from '../service.ts';
import { readCacheLimits } from './cache.ts';
import { bucketSetting, readSetting } from './setting.ts';

const DOCUMENT = xmlDocument('BucketNamespace', texts('Name', 'Create', 'CacheMaxBytes', 'CacheMaxAgeSeconds'));

export const namespace = bucketSetting('namespace', {
  GET: {
    name: 'GetBucketNamespace',
    action: undefined,
    handler: async ({ bucket, principal }, service) => {
      requireRoot(principal);
      return documentReply(DOCUMENT.build({ Name: await readSetting(bucket, service, NAMESPACE_SETTING, 'NoSuchConfiguration') }));
    },
  },
  PUT: {
    name: 'PutBucketNamespace',
    action: undefined,
    handler: async ({ bucket, body, principal, query }, service) => {
      requireRoot(principal);
      const { primitives } = service;
      if (query.has(MANAGED_SETTINGS)) {
        await writeManaged(bucket, primitives, body);
        return emptyReply(200);
      }
      const { name, isNew, cache } = readNamespace(body);
      if (isNew) await createForNamespace({ bucket, namespace: name, cache }, service.primitives);
      else await moveBucket(bucket, name, service);
      return emptyReply(200);
    },
  },
  DELETE: {
    name: 'DeleteBucketNamespace',
    action: undefined,
    handler: async ({ bucket, principal }, service) => {
      requireRoot(principal);
      await moveBucket(bucket, undefined, service);
      return emptyReply(204);
    },
  },
});

function requireRoot(principal: string): void {
  if (principal !== 'root') throw new S3Error('AccessDenied');
}

/** `isNew`: the bucket is to be made, and must not be there yet. Throws MalformedXML or InvalidArgument. */
function readNamespace(body: Buffer): { readonly name: string; readonly isNew: boolean; readonly cache: RawCache | undefined } {
  const document = DOCUMENT.parse(body);
  const name = document.text('Name')?.trim() ?? '';
  const create = document.text('Create')?.trim() ?? 'false';
  for (const [element, value, form, expected] of [
    ['Name', name, /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/, 'the name of a Kubernetes namespace'],
    ['Create', create, /^(true|false)$/, 'true or false'],
  ] as const) {
    if (form.test(value)) continue;
    throw invalidArgument(element, value, `${element} is '${value}', expected ${expected}`);
  }
  const cache = readCacheLimits({ size: 'CacheMaxBytes', age: 'CacheMaxAgeSeconds' }, (element) => document.text(element));
  if (cache !== undefined && create !== 'true')
    throw invalidArgument('Create', create, "Create is 'false', expected true with CacheMaxBytes");
  return { name, isNew: create === 'true', cache };
}
