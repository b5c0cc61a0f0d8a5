/** The ACL operations. A bucket ACL can grant public access if Object Ownership allows it; objects are always private. */
import { ACL_DOCUMENT, accessControlPolicy, GROUP_PREFIX, PRIVATE_LIST } from '../access/acl.ts';
import { authorizeGrants, LIST_HEADERS, readRequestedAcl } from '../access/requested-acl.ts';
import { S3Error } from '../errors.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { VERSION_PARAMETER, versionHeader, versionOf } from '../request/version-id.ts';
import { emptyReply, type S3Service, xmlReply } from '../service.ts';
import { changeBucketAccess, readBucketAccess, refuseBlockedList } from '../settings/ownership.ts';
import { isBlocked } from '../settings/public-access-block.ts';
import { bucketSetting } from '../settings/setting.ts';

const selector = { name: 'acl', value: '' } as const;

export const accessControlLists = [
  ...bucketSetting('acl', {
    GET: {
      name: 'GetBucketAcl',
      action: 's3:GetBucketAcl',
      handler: async ({ bucket }, { primitives, owner }) => {
        const { list } = await readBucketAccess(bucket, primitives);
        // S3 returns the effective ACL.
        const isIgnored = await isBlocked(bucket, 'ignore-acls', primitives);
        const effective = list.filter(({ grantee }) => grantee === 'owner' || !isIgnored);
        return xmlReply('AccessControlPolicy', accessControlPolicy(owner, effective));
      },
    },
    PUT: {
      name: 'PutBucketAcl',
      action: 's3:PutBucketAcl',
      ownHeaders: LIST_HEADERS,
      handler: async (request, { primitives, owner }) => {
        const { bucket } = request;
        const list = readRequestedAcl(request, owner.id);
        authorizeGrants(request, list);
        await changeBucketAccess(bucket, primitives, async (current) => {
          if (current.ownership === 'BucketOwnerEnforced') throw aclsDisabled();
          await refuseBlockedList(bucket, primitives, list);
          return { ...current, list };
        });
        return emptyReply(200);
      },
    },
  }),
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
    handler: async (request, service) => {
      await refuseOtherLists(request, service);
      await service.primitives.headObject(request.bucket, request.key, versionOf(request));
      return emptyReply(200);
    },
  },
] as const satisfies readonly Operation[];

function aclsDisabled(): S3Error {
  return new S3Error('AccessControlListNotSupported', undefined, { Detail: 'The object ownership of the bucket is BucketOwnerEnforced.' });
}

/** Refuses all ACLs for an object but the one that it has. Headers that grant anything else were refused before. */
async function refuseOtherLists({ bucket, headers, body }: BucketRequest, { primitives, owner }: S3Service): Promise<void> {
  if (body.length === 0 && !headers.has('x-amz-acl')) {
    throw new S3Error('MissingSecurityHeader', 'The request needs the header x-amz-acl, or an ACL as its body.');
  }
  const grants = body.length === 0 ? [] : ACL_DOCUMENT.parse(body).only('AccessControlList').all('Grant');
  const isOwners = grants.map((grant) => grant.only('Grantee').text('ID') === owner.id && grant.text('Permission') === 'FULL_CONTROL');
  // With ACLs disabled, S3 accepts this canned ACL and its equivalent in XML, and no other.
  if (body.length === 0 ? headers.get('x-amz-acl') === 'bucket-owner-full-control' : isOwners.length > 0 && !isOwners.includes(false))
    return;
  if ((await readBucketAccess(bucket, primitives)).ownership === 'BucketOwnerEnforced') throw aclsDisabled();
  if (body.length === 0) return;
  const isPublic = grants.some((grant) => grant.only('Grantee').text('URI')?.startsWith(GROUP_PREFIX));
  if (isPublic && (await isBlocked(bucket, 'block-acls', primitives))) {
    throw new S3Error('AccessDenied', 'Public access control lists (ACLs) are blocked by the BlockPublicAcls block public access setting.');
  }
  throw new S3Error('AccessControlListNotSupported', 'ACLs for objects are not supported. Use a bucket policy instead.');
}
