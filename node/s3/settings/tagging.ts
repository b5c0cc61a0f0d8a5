/** The tags of a bucket. The data plane does not read them, so the stored text is the XML document itself. */
import { S3Error } from '../errors.ts';
import { buildTagSet, readTagSet, TAGGING } from '../objects/tag-set.ts';
import type { BucketRequest } from '../operation.ts';
import { isCacheTag } from './cache.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

const SETTING = 'tagging';

export const tagging = bucketSetting('tagging', {
  GET: { name: 'GetBucketTagging', action: 's3:GetBucketTagging', handler: getSetting(SETTING, 'NoSuchTagSet', (text) => text) },
  PUT: { name: 'PutBucketTagging', action: 's3:PutBucketTagging', needsDigest: true, handler: putSetting(SETTING, toText, 204) },
  DELETE: { name: 'DeleteBucketTagging', action: 's3:PutBucketTagging', handler: deleteSetting(SETTING) },
});

function toText({ body }: BucketRequest): string | undefined {
  const tags = readTagSet(TAGGING.parse(body), 'bucket');
  const key = tags.find(isCacheTag)?.key;
  if (key !== undefined) {
    throw new S3Error('InvalidTag', 'The TagKey you have provided is invalid', {
      TagKey: key,
      Detail: `Only CreateBucket accepts ${key}. PutBucketCacheConfiguration changes the limits of a cache bucket.`,
    });
  }
  // In S3, an empty tag set is the same as none.
  return tags.length === 0 ? undefined : buildTagSet(tags);
}
