/** The settings that extend S3, and that the SDK therefore lacks: quota, cache limits and ETag algorithm. */

import { uriEncode } from '../../../../text/escape.ts';
import { buildXml, type XmlContent } from '../../../../xml/writer.ts';
import type { Api } from '../../api/api.ts';
import { fieldsEditor } from '../../forms/editors.tsx';
import type { Field, Values } from '../../forms/fields.tsx';
import { CACHE_AGE, CACHE_SIZE, COUNT, SIZE } from '../quantities.ts';
import { defineSetting } from './setting.tsx';

const target = (bucket: string, subresource: string) => ({ path: `/${uriEncode(bucket)}`, query: [[subresource, '']] as const });

/** Returns a function that gives the text of an element. */
async function get(api: Api, bucket: string, subresource: string): Promise<(element: string) => string | undefined> {
  const response = await api.request({ method: 'GET', ...target(bucket, subresource) });
  const xml = new DOMParser().parseFromString(await response.text(), 'text/xml');
  return (element) => xml.querySelector(element)?.textContent ?? undefined;
}

/** Content without a value deletes the setting. */
async function put(api: Api, bucket: string, subresource: string, [root, content]: readonly [string, XmlContent]): Promise<void> {
  const isEmpty = Object.values(content).every((value) => value === undefined);
  const request = isEmpty ? { method: 'DELETE' } : { method: 'PUT', body: buildXml(root, content) };
  await api.request({ ...request, ...target(bucket, subresource) });
}

export const QUOTA_FIELDS: readonly Field[] = [
  { name: 'maxBytes', label: 'Size limit', placeholder: 'None', description: 'Such as 500 GB or 2 TiB', problem: SIZE.problem },
  { name: 'maxObjects', label: 'Object limit', placeholder: 'None', problem: COUNT.problem },
];

export async function writeQuota(api: Api, bucket: string, { maxBytes, maxObjects }: Values): Promise<void> {
  await put(api, bucket, 'quota', ['QuotaConfiguration', { MaxBytes: SIZE.read(maxBytes), MaxObjects: COUNT.read(maxObjects) }]);
}

export const quota = defineSetting<Values>({
  title: 'Quota',
  description: 'Writes beyond a limit are refused. Noncurrent versions and incomplete uploads count.',
  getAction: 's3:GetBucketQuota',
  putAction: 's3:PutBucketQuota',
  onlyFor: 'durable',
  absent: { subresource: 'quota', draft: { maxBytes: '', maxObjects: '' } },
  editor: fieldsEditor(QUOTA_FIELDS),
  read: async (api, bucket) => {
    const text = await get(api, bucket, 'quota');
    return { maxBytes: SIZE.write(COUNT.read(text('MaxBytes'))), maxObjects: text('MaxObjects') ?? '' };
  },
  write: writeQuota,
});

export const CACHE_FIELDS: readonly Field[] = [
  { name: 'cacheSize', label: 'Cache size', description: 'Such as 200 GiB', isRequired: true, problem: CACHE_SIZE.problem },
  { name: 'cacheAge', label: 'Maximum age', placeholder: 'None', description: 'Such as 90s, 1h or 7d', problem: CACHE_AGE.problem },
];

export const cacheLimits = defineSetting<Values>({
  title: 'Cache limits',
  description: 'Objects are evicted to stay within the size, and when they reach the age. The size reserves no space.',
  getAction: 's3:GetBucketCacheConfiguration',
  putAction: 's3:PutBucketCacheConfiguration',
  onlyFor: 'cache',
  editor: fieldsEditor(CACHE_FIELDS),
  read: async (api, bucket) => {
    const text = await get(api, bucket, 'cache');
    return { cacheSize: CACHE_SIZE.write(COUNT.read(text('MaxBytes'))), cacheAge: CACHE_AGE.write(COUNT.read(text('MaxAgeSeconds'))) };
  },
  write: (api, bucket, { cacheSize, cacheAge }) =>
    put(api, bucket, 'cache', ['CacheConfiguration', { MaxBytes: CACHE_SIZE.read(cacheSize), MaxAgeSeconds: CACHE_AGE.read(cacheAge) }]),
});

export const etagAlgorithm = defineSetting<Values>({
  title: 'ETag algorithm',
  description: 'CRC64 takes less CPU, but some clients expect an MD5. Existing objects keep their ETags.',
  getAction: 's3:GetBucketETagConfiguration',
  putAction: 's3:PutBucketETagConfiguration',
  onlyFor: 'durable',
  editor: fieldsEditor([{ name: 'algorithm', label: 'Algorithm', options: { MD5: 'MD5', CRC64: 'CRC64' } }]),
  read: async (api, bucket) => ({ algorithm: (await get(api, bucket, 'etagConfiguration'))('Algorithm') }),
  write: (api, bucket, { algorithm }) => put(api, bucket, 'etagConfiguration', ['ETagConfiguration', { Algorithm: algorithm }]),
});
