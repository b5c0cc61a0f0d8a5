/** Access control lists. Those of buckets can grant something to everybody where the bucket's ownership allows it; an object is its owner's. */
import type { ControlRequest } from '../../engine/requests.ts';
import { accessControlPolicy, isPublic, NO_OBJECT_ACLS, PRIVATE_LIST } from '../access-control.ts';
import { LIST_HEADERS, readAskedList } from '../asked-access-list.ts';
import { changeBucketAccess, readBucketAccess, refuseBlockedList } from '../bucket-access.ts';
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { isBlocked } from '../public-access.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { VERSION_PARAMETER, versionHeader, versionOf } from '../version-id.ts';
import { parseDocument } from '../xml-documents.ts';

const selector = { name: 'acl', value: '' } as const;

export const accessControlLists = [
  {
    name: 'GetBucketAcl',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives, owner }) => {
      const { list } = await readBucketAccess(bucket, primitives);
      // S3 shows what is in force.
      const isIgnored = await isBlocked(bucket, 'ignore-acls', primitives);
      const inForce = list.filter(({ grantee }) => grantee === 'owner' || !isIgnored);
      return xmlReply('AccessControlPolicy', accessControlPolicy(owner, inForce));
    },
  },
  {
    name: 'PutBucketAcl',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    ownHeaders: LIST_HEADERS,
    handler: async (request, { primitives, owner }) => {
      const { bucket } = request;
      const list = readAskedList(request, owner.id);
      await changeBucketAccess(bucket, primitives, async (current) => {
        if (current.ownership === 'BucketOwnerEnforced') {
          const saysTheSame = !isPublic(list) && list.some(({ permission }) => permission === 'FULL_CONTROL');
          if (saysTheSame) return current;
          const message = `The ownership of the bucket is ${current.ownership}, so its ACL can only be the owner's FULL_CONTROL.`;
          throw new S3Error('AccessControlListNotSupported', message);
        }
        await refuseBlockedList(bucket, primitives, list);
        return { ...current, list };
      });
      return emptyReply(200);
    },
  },
  {
    name: 'GetObjectAcl',
    method: 'GET',
    target: 'object',
    selector,
    parameters: [VERSION_PARAMETER],
    handler: async (request, { primitives, owner }) => {
      const head = await primitives.headObject(request.bucket, request.key, versionOf(request));
      return xmlReply('AccessControlPolicy', accessControlPolicy(owner, PRIVATE_LIST), versionHeader(head));
    },
  },
  {
    name: 'PutObjectAcl',
    method: 'PUT',
    target: 'object',
    selector,
    parameters: [VERSION_PARAMETER],
    handler: async (request, { primitives, owner }) => {
      refuseOtherLists(request, owner.id);
      await primitives.headObject(request.bucket, request.key, versionOf(request));
      return emptyReply(200);
    },
  },
] as const satisfies readonly Operation[];

/** Refuses all lists for an object but the one that it has. The headers were checked with those of all requests. */
function refuseOtherLists({ headers, body }: ControlRequest, ownerId: string): void {
  if (body.length === 0) {
    if (headers.has('x-amz-acl')) return;
    throw new S3Error('MissingSecurityHeader', 'The request needs the header x-amz-acl, or a list as its body.');
  }
  const grants = parseDocument(body, 'AccessControlPolicy').only('AccessControlList').all('Grant');
  const isOwners = grants.map((grant) => grant.only('Grantee').text('ID') === ownerId && grant.text('Permission') === 'FULL_CONTROL');
  if (isOwners.length > 0 && !isOwners.includes(false)) return;
  throw new S3Error('AccessControlListNotSupported', `The list ${NO_OBJECT_ACLS}`);
}
