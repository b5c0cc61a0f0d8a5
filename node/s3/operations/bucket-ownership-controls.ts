/** Who owns the objects of a bucket. Here that is always the bucket's owner; what changes is whether the bucket's ACL may grant something. */
import { isPublic } from '../access/acl.ts';
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { changeBucketAccess, OWNERSHIPS, readBucketAccess } from '../settings/ownership.ts';

const ROOT = 'OwnershipControls';
const selector = { name: 'ownershipControls', value: '' } as const;

export const bucketOwnershipControls = [
  {
    name: 'GetBucketOwnershipControls',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const { ownership } = await readBucketAccess(bucket, primitives);
      if (ownership === 'none') throw new S3Error('OwnershipControlsNotFoundError');
      return xmlReply(ROOT, { Rule: { ObjectOwnership: ownership } });
    },
  },
  {
    name: 'PutBucketOwnershipControls',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, body }, { primitives }) => {
      const ownership = readOwnership(body);
      await changeBucketAccess(bucket, primitives, ({ list }) => {
        if (ownership === 'BucketOwnerEnforced' && isPublic(list)) {
          throw new S3Error('InvalidBucketAclWithObjectOwnership', 'Make the ACL of the bucket private first.');
        }
        return { ownership, list };
      });
      return emptyReply(200);
    },
  },
  {
    name: 'DeleteBucketOwnershipControls',
    method: 'DELETE',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      await changeBucketAccess(bucket, primitives, ({ list }) => ({ ownership: 'none', list }));
      return emptyReply(204);
    },
  },
] as const satisfies readonly Operation[];

function readOwnership(body: Buffer): (typeof OWNERSHIPS)[number] {
  const text = parseDocument(body, ROOT).only('Rule').only('ObjectOwnership').ownText().trim();
  const ownership = OWNERSHIPS.find((known) => known === text);
  if (ownership !== undefined) return ownership;
  throw new S3Error('MalformedXML', `ObjectOwnership is ${JSON.stringify(text)}, expected one of ${OWNERSHIPS.join(', ')}.`);
}
