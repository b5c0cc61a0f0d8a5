/**
 * Which Kubernetes namespace a bucket belongs to: the operator lets nobody else's resources near it. These operations are of our own, and only
 * for the owner's keys, whatever a policy allows.
 */
import { S3Error } from '../errors.ts';
import { moveBucket } from '../namespace/move-bucket.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { afterCreation, makeBucket } from './create-bucket.ts';

const ROOT = 'BucketNamespace';
const selector = { name: 'namespace', value: '' } as const;

export const bucketNamespace = [
  {
    name: 'GetBucketNamespace',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, principal }, { primitives }) => {
      requireOwner(principal);
      const settings = await primitives.readBucketSettings(bucket, NAMESPACE_SETTING);
      if (settings === undefined) throw new S3Error('NoSuchConfiguration');
      return xmlReply(ROOT, { Name: settings.text });
    },
  },
  {
    name: 'PutBucketNamespace',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, body, principal }, service) => {
      requireOwner(principal);
      const { primitives } = service;
      const { name, isNew } = readNamespace(body);
      // In one request, so that hardly anything can come between, and leave a bucket that is nobody's.
      if (isNew && !(await makeBucket(bucket, primitives, `namespace ${name}`))) {
        const owner = await primitives.readBucketSettings(bucket, NAMESPACE_SETTING);
        if (owner?.text !== name)
          throw new S3Error('BucketAlreadyOwnedByYou', 'The bucket exists, and belongs to another namespace or to none.');
        return emptyReply(200);
      }
      if (isNew) await afterCreation(() => primitives.writeBucketSettings(bucket, NAMESPACE_SETTING, name));
      else await moveBucket(bucket, name, service);
      return emptyReply(200);
    },
  },
  {
    name: 'DeleteBucketNamespace',
    method: 'DELETE',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, principal }, service) => {
      requireOwner(principal);
      await moveBucket(bucket, undefined, service);
      return emptyReply(204);
    },
  },
] as const satisfies readonly Operation[];

function requireOwner(principal: string): void {
  if (principal !== 'root') throw new S3Error('AccessDenied');
}

/** `isNew`: the bucket is to be made, and must not be there yet. Throws MalformedXML or InvalidArgument. */
function readNamespace(body: Buffer): { readonly name: string; readonly isNew: boolean } {
  const document = parseDocument(body, ROOT);
  const name = document.text('Name')?.trim() ?? '';
  const create = document.text('Create')?.trim() ?? 'false';
  for (const [element, value, form, expected] of [
    ['Name', name, /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/, 'the name of a Kubernetes namespace'],
    ['Create', create, /^(true|false)$/, 'true or false'],
  ] as const) {
    if (form.test(value)) continue;
    throw new S3Error('InvalidArgument', `${element} is '${value}', expected ${expected}`, { ArgumentName: element, ArgumentValue: value });
  }
  return { name, isNew: create === 'true' };
}
