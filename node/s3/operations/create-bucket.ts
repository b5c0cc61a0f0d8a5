/** CreateBucket: naming rules, region, initial tags, ACL, Object Lock, cache limits, and the response for an existing bucket. */

import type { RawCache } from '../../engine/addon.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { XmlElement } from '../../xml/reader.ts';
import { type AccessList, isPublic, PRIVATE_LIST } from '../access/acl.ts';
import { authorizeGrants, LIST_HEADERS, readListHeaders } from '../access/requested-acl.ts';
import { afterCreation, checkBucketName, makeBucket } from '../creation/make-bucket.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { buildTagSet, readTagSet, TAG_SCHEMA } from '../objects/tag-set.ts';
import type { Operation } from '../operation.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { emptyReply } from '../service.ts';
import { authorizeCacheCreation, isCacheTag, readCacheTags, requireSameKind } from '../settings/cache.ts';
import { LOCK_ENABLED, LOCK_SETTING } from '../settings/object-lock.ts';
import { changeBucketAccess, OWNERSHIPS, refuseBlockedList } from '../settings/ownership.ts';

const DOCUMENT = xmlDocument('CreateBucketConfiguration', {
  LocationConstraint: TEXT,
  Location: texts('Name', 'Type'),
  Bucket: texts('DataRedundancy', 'Type'),
  Tags: { Tag: [TAG_SCHEMA] },
});
/** The region in which creating one's own bucket again succeeds; AWS kept this for compatibility. */
const LENIENT_REGION = 'us-east-1';

export const createBucket = {
  name: 'CreateBucket',
  method: 'PUT',
  target: 'bucket',
  parameters: [],
  ownHeaders: LIST_HEADERS,
  handler: async (request, service) => {
    const { primitives, owner, region } = service;
    const name = request.bucket;
    checkBucketName(name);
    const { constraint, tags, cache } = readConfiguration(request.body);
    if (constraint !== undefined && constraint !== region && constraint !== signedRegion(request.headers)) {
      const message = `LocationConstraint is "${constraint}", expected "${region}".`;
      throw new S3Error('InvalidLocationConstraint', message, { LocationConstraint: constraint });
    }
    const isLocked = asksForLock(request.headers);
    if (isLocked && cache !== undefined) throw new S3Error('InvalidBucketState', 'A cache bucket does not support Object Lock.');
    const access = readAccess(request.headers, owner.id);
    authorizeGrants(request, access.list);
    if (cache !== undefined) authorizeCacheCreation(request);
    const asked = { tags, isLocked, access };
    const asksForMore = tags !== undefined || isLocked || access.ownership !== undefined;
    const settings = asksForMore ? { asked, write: () => writeSettings(name, primitives, asked) } : undefined;
    const result = await makeBucket({ name, creator: request.principal, cache, settings }, primitives);
    if (result === 'exists' || (result === 'resumed' && !asksForMore)) {
      await requireSameKind(name, primitives, cache);
      // For an IAM user, the bucket may be another team's.
      const mayChange = request.principal === 'root';
      if (region !== LENIENT_REGION || (asksForMore && !mayChange)) throw new S3Error('BucketAlreadyOwnedByYou');
      if (mayChange) {
        await afterCreation(async () => {
          await writeSettings(name, primitives, asked);
          if (access.ownership === undefined) await setAccess(name, primitives, access);
        });
      }
    }
    return emptyReply(200, { location: `/${name}`, 'x-amz-bucket-arn': `arn:aws:s3:::${name}` });
  },
} as const satisfies Operation;

type Settings = { readonly tags: string | undefined; readonly isLocked: boolean; readonly access: Access };

async function writeSettings(name: string, primitives: Primitives, { tags, isLocked, access }: Settings): Promise<void> {
  // Before the tags and Object Lock, which a denied request must not leave behind.
  await refuseBlockedList(name, primitives, access.list);
  if (tags !== undefined) await addTags(name, tags, primitives);
  if (isLocked) await addLock(name, primitives);
  if (access.ownership !== undefined) await setAccess(name, primitives, access);
}

/** Gives a bucket its first tags. */
async function addTags(name: string, tags: string, primitives: Primitives): Promise<void> {
  const settings = await primitives.readBucketSettings(name, 'tagging');
  if (settings === undefined) await primitives.writeBucketSettings(name, 'tagging', tags);
  else if (settings.text !== tags) throw new S3Error('BucketAlreadyOwnedByYou', 'The bucket exists, with different tags.');
}

const LOCK_HEADER = 'x-amz-bucket-object-lock-enabled';

function asksForLock(headers: ReadonlyMap<string, string>): boolean {
  const value = headers.get(LOCK_HEADER) ?? '';
  if (!/^(true|false|)$/i.test(value)) throw invalidArgument(LOCK_HEADER, value, `${LOCK_HEADER} is "${value}", expected true or false.`);
  return value.toLowerCase() === 'true';
}

/** Enables Object Lock. */
async function addLock(name: string, primitives: Primitives): Promise<void> {
  if ((await primitives.readBucketSettings(name, LOCK_SETTING)) !== undefined) return;
  await primitives.writeVersioning(name, 'Enabled');
  await primitives.writeObjectLock(name, LOCK_ENABLED);
}

const OWNERSHIP_HEADER = 'x-amz-object-ownership';

/** `ownership` is undefined where the request names none, which means BucketOwnerEnforced for a new bucket. */
type Access = { readonly ownership: (typeof OWNERSHIPS)[number] | undefined; readonly list: AccessList };

function readAccess(headers: ReadonlyMap<string, string>, ownerId: string): Access {
  const value = headers.get(OWNERSHIP_HEADER);
  const ownership = OWNERSHIPS.find((known) => known === value);
  if (value !== ownership) throw invalidArgument(OWNERSHIP_HEADER, value ?? '', `Invalid ${OWNERSHIP_HEADER} header: ${value}`);
  const list = readListHeaders(headers, ownerId) ?? PRIVATE_LIST;
  if (isPublic(list) && (ownership ?? 'BucketOwnerEnforced') === 'BucketOwnerEnforced') {
    const message = `An ACL that grants access to others requires the header ${OWNERSHIP_HEADER}: BucketOwnerPreferred.`;
    throw new S3Error('InvalidBucketAclWithObjectOwnership', message);
  }
  return { ownership, list };
}

/** As on S3, a bucket that is created again gets a new ACL, and keeps its ownership if the request names none. */
async function setAccess(name: string, primitives: Primitives, { ownership, list }: Access): Promise<void> {
  await changeBucketAccess(name, primitives, async (current) => {
    await refuseBlockedList(name, primitives, list);
    return { ownership: ownership ?? current.ownership, list };
  });
}

/** The region that the client signed for. Any is accepted, and SDKs then name it here as well. */
function signedRegion(headers: ReadonlyMap<string, string>): string | undefined {
  return /\/([^/,]+)\/s3\/aws4_request/.exec(headers.get('authorization') ?? '')?.[1];
}

/** `tags`: the document to store. */
type Configuration = { readonly constraint: string | undefined; readonly tags: string | undefined; readonly cache: RawCache | undefined };

function readConfiguration(body: Buffer): Configuration {
  if (body.length === 0) return { constraint: undefined, tags: undefined, cache: undefined };
  const configuration = DOCUMENT.parse(body);
  for (const name of ['Location', 'Bucket']) {
    if (configuration.all(name).length > 0)
      throw new S3Error('NotImplemented', `CreateBucketConfiguration with ${name} is not implemented.`);
  }
  const set = new XmlElement('TagSet');
  for (const tag of configuration.all('Tags').flatMap((list) => list.all('Tag'))) set.append(tag);
  const tagging = new XmlElement('Tagging');
  tagging.append(set);
  const tags = readTagSet(tagging, 'bucket');
  const stored = tags.filter((tag) => !isCacheTag(tag));
  return {
    constraint: configuration.text('LocationConstraint') || undefined,
    tags: stored.length === 0 ? undefined : buildTagSet(stored),
    cache: readCacheTags(tags),
  };
}
