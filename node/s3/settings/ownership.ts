/**
 * Object Ownership and the ACL of a bucket. They are stored together, because S3 allows grants to others only under some kinds of ownership.
 * The bucket owner always owns the objects. The data plane evaluates the statements in the stored text; the lines before them are for this file.
 */
import type { BucketSettings, Primitives } from '../../engine/primitives.ts';
import { encodeStatements, type Statement } from '../../policy/statement.ts';
import { type Line, verbatimLines } from '../../text/lines.ts';
import { type AccessList, GROUPS, type Group, isPublic, PERMISSIONS, type Permission, PRIVATE_LIST } from '../access/acl.ts';
import { S3Error } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply } from '../service.ts';
import { isBlocked } from './public-access-block.ts';
import { bucketSetting, writeIfUnchanged } from './setting.ts';

export const OWNERSHIPS = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const;
/** `none`: it was deleted. ACLs are allowed then. */
type Ownership = (typeof OWNERSHIPS)[number] | 'none';
export type BucketAccess = { readonly ownership: Ownership; readonly list: AccessList };

/** The default, which disables ACLs. */
export const DEFAULT_ACCESS: BucketAccess = { ownership: 'BucketOwnerEnforced', list: PRIVATE_LIST };

export const ACCESS_SETTING = 'acl';
/** Each attempt fails only because another change was made. */
const ATTEMPTS = 10;
const DOCUMENT = xmlDocument('OwnershipControls', { Rule: texts('ObjectOwnership') });

export const ownershipControls = bucketSetting('ownershipControls', {
  GET: {
    name: 'GetBucketOwnershipControls',
    action: 's3:GetBucketOwnershipControls',
    handler: async ({ bucket }, { primitives }) => {
      const { ownership } = await readBucketAccess(bucket, primitives);
      if (ownership === 'none') throw new S3Error('OwnershipControlsNotFoundError');
      return documentReply(DOCUMENT.build({ Rule: { ObjectOwnership: ownership } }));
    },
  },
  PUT: {
    name: 'PutBucketOwnershipControls',
    action: 's3:PutBucketOwnershipControls',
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
  DELETE: {
    name: 'DeleteBucketOwnershipControls',
    action: 's3:PutBucketOwnershipControls',
    handler: async ({ bucket }, { primitives }) => {
      await changeBucketAccess(bucket, primitives, ({ list }) => ({ ownership: 'none', list }));
      return emptyReply(204);
    },
  },
});

function readOwnership(body: Buffer): (typeof OWNERSHIPS)[number] {
  const text = DOCUMENT.parse(body).only('Rule').only('ObjectOwnership').ownText().trim();
  const ownership = OWNERSHIPS.find((known) => known === text);
  if (ownership !== undefined) return ownership;
  throw new S3Error('MalformedXML', `ObjectOwnership is ${JSON.stringify(text)}, expected one of ${OWNERSHIPS.join(', ')}.`);
}

export async function readBucketAccess(bucket: string, primitives: Primitives): Promise<BucketAccess> {
  return parseAccess((await readStored(bucket, primitives))?.text);
}

async function readStored(bucket: string, primitives: Primitives): Promise<BucketSettings | undefined> {
  const found = await primitives.readBucketSettings(bucket, ACCESS_SETTING);
  // A served folder reports no settings even for a bucket that does not exist.
  if (found === undefined) await primitives.headBucket(bucket);
  return found;
}

/** Applies `change` to ownership and ACL atomically, and retries on concurrent changes. */
export async function changeBucketAccess(
  bucket: string,
  primitives: Primitives,
  change: (current: BucketAccess) => BucketAccess | Promise<BucketAccess>,
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const found = await readStored(bucket, primitives);
    const text = accessText(bucket, await change(parseAccess(found?.text)));
    if (text === found?.text || (await writeIfUnchanged(bucket, primitives, { setting: ACCESS_SETTING, found, text }))) return;
  }
  throw new S3Error('OperationAborted', 'Other requests are changing the ownership or ACL of this bucket. Nothing was changed; try again.');
}

/** Throws AccessDenied for a list that the bucket's settings block. */
export async function refuseBlockedList(bucket: string, primitives: Primitives, list: AccessList): Promise<void> {
  if (!isPublic(list) || !(await isBlocked(bucket, 'block-acls', primitives))) return;
  const reason = 'because public access control lists (ACLs) are blocked by the BlockPublicAcls block public access setting.';
  throw new S3Error('AccessDenied', `Not authorized to perform: s3:PutBucketAcl on resource: "arn:aws:s3:::${bucket}" ${reason}`);
}

/** What a permission for the bucket allows, by AWS's table "Mapping of ACL permissions and access policy permissions". */
const ACTIONS: Readonly<Record<Exclude<Permission, 'FULL_CONTROL'>, readonly string[]>> = {
  READ: ['s3:listbucket', 's3:listbucketversions', 's3:listbucketmultipartuploads'],
  WRITE: ['s3:putobject'],
  READ_ACP: ['s3:getbucketacl'],
  WRITE_ACP: ['s3:putbucketacl'],
};
const CONDITIONS: Readonly<Record<Group, Statement['conditions']>> = {
  AllUsers: [],
  // Only requests with a signature have a principal.
  AuthenticatedUsers: [{ operator: 'StringNotEquals', key: 'aws:PrincipalType', values: ['Anonymous'] }],
};

/** The setting; undefined for the default. */
export function accessText(bucket: string, { ownership, list }: BucketAccess): string | undefined {
  if (ownership === 'BucketOwnerEnforced') return undefined;
  const grants = list.map(({ grantee, permission }): Line => ['grant', grantee, permission]);
  // The bucket owner already has all permissions.
  const statements = GROUPS.flatMap((group) => statementsFor(bucket, group, list));
  return verbatimLines.encode(['ownership', ownership], ...grants) + encodeStatements(statements);
}

function statementsFor(bucket: string, group: Group, list: AccessList): readonly Statement[] {
  const has = (permission: Permission): boolean => list.some((grant) => grant.grantee === group && grant.permission === permission);
  return PERMISSIONS.flatMap((permission): readonly Statement[] => {
    if (permission === 'FULL_CONTROL' || !(has(permission) || has('FULL_CONTROL'))) return [];
    const resource = `arn:aws:s3:::${bucket}${permission === 'WRITE' ? '/*' : ''}`;
    return [
      {
        effect: 'allow',
        who: { isNot: false, values: ['*'] },
        actions: { isNot: false, values: ACTIONS[permission] },
        resources: { isNot: false, values: [resource] },
        conditions: CONDITIONS[group],
      },
    ];
  });
}

/** Decodes the stored text. */
export function parseAccess(text: string | undefined): BucketAccess {
  if (text === undefined) return DEFAULT_ACCESS;
  const grantees = ['owner', ...GROUPS] as const;
  const known: AccessList = grantees.flatMap((grantee) => PERMISSIONS.map((permission) => ({ grantee, permission })));
  const list = verbatimLines
    .values(text, 'grant')
    .flatMap((value) => known.filter((grant) => value === `${grant.grantee} ${grant.permission}`));
  return { ownership: OWNERSHIPS.find((ownership) => ownership === verbatimLines.value(text, 'ownership')) ?? 'none', list };
}
