/** `openlake bucket`: shows bucket usage, creates cache buckets, and sets quotas, rate limits, ETag algorithms and namespaces, through the S3 API. */

import { parseArgs } from 'node:util';
import { type AwsRequest, parseResponse } from '../client/aws-client.ts';
import type { HttpResponse } from '../client/http-request.ts';
import { readLink } from '../client/link-requests.ts';
import { releaseRequest } from '../client/managed-settings.ts';
import { targetOf } from '../text/link-options.ts';
import { readInteger } from '../text/number.ts';
import { cacheAgeOption, cacheSizeOption, isNone, numberOption, sizeOption } from '../text/option-values.ts';
import { describeLimit, isLimited, type RateLimit } from '../text/rate-limit.ts';
import { formatSize } from '../text/size.ts';
import { textTable } from '../text/table.ts';
import { CACHE_COLUMNS, type CacheChange, type CacheSummary, cacheCells, cacheNote, changeCache, readCache } from './cache-bucket.ts';
import { ENDPOINT_OPTIONS, mapConcurrently, oneName, requireBucketName, runEndpointCommand } from './endpoint-command.ts';
import { changeBucketLimit, parseRateLimit, RATE_LIMIT_HELP, RATE_LIMIT_OPTIONS, readBucketLimit } from './rate-limit.ts';
import { errorResponseOf, listBucketNames, type S3Access, s3Access, sendS3 } from './s3-request.ts';

const HELP = `Usage: openlake bucket [NAME] [OPTIONS]

Shows the usage and quota of one bucket or all buckets, or changes the quota, rate limit, ETag algorithm or namespace of one.
Creates and resizes cache buckets, which keep one copy of each object and evict the oldest.

  --cache SIZE       create a cache bucket of this size, or resize one: 200GiB, 10TB. A durable bucket cannot become one
  --max-age TIME     evict the objects of a cache bucket at this age: 90s, 1h, 7d, or none. Without it, the age limit is unchanged
  --max-bytes SIZE   set the size limit: 4096, 500GB, 2TiB, or none. The object limit is unchanged
  --max-objects N    set the object limit, or none. The size limit is unchanged
  --no-quota         remove both limits
${RATE_LIMIT_HELP}
  --etag ALGORITHM   set the ETag algorithm of new objects: md5, or crc64, which takes less CPU. Existing objects keep theirs.
                     default is md5, but lets an upload ask for crc64, as direct uploads do
  --namespace NS     let resources in this Kubernetes namespace manage the bucket; '' for none. A bucket that leaves a
                     namespace loses its policy and ACL, and the users of that namespace lose their permissions on it
  --release          allow changes to the settings that an OpenLakeBucket manages, until the operator's next pass reverts them`;

const ETAG_QUERY = 'etagConfiguration';

/** `null`: not known, or no limit. */
type BucketSummary = {
  readonly name: string;
  readonly objects: number | null;
  readonly bytes: number | null;
  readonly maxObjects: number | null;
  readonly maxBytes: number | null;
  /** Absent: none, or not known. */
  readonly rateLimit?: RateLimit;
  /** Absent: MD5, or not known. */
  readonly etag?: string;
  /** Absent for a durable bucket. */
  readonly cache?: CacheSummary;
  /** Absent: not linked, or not known. */
  readonly remote?: { readonly target: string; readonly mode: string; readonly state: string };
};

/** Undefined for status 404. */
async function send(access: S3Access, request: AwsRequest): Promise<HttpResponse | undefined> {
  return await sendS3(access, request).catch((error: unknown) => {
    if (errorResponseOf(error)?.status !== 404) throw error;
    return undefined;
  });
}

const numberIn = (text: string | readonly string[] | undefined): number | null => readInteger(String(text ?? '')) ?? null;

async function readQuota(access: S3Access, name: string): Promise<Pick<BucketSummary, 'maxBytes' | 'maxObjects'>> {
  const quota = parseResponse((await send(access, { method: 'GET', path: `/${name}`, query: 'quota' }))?.body ?? '');
  return { maxObjects: numberIn(quota.text('MaxObjects')), maxBytes: numberIn(quota.text('MaxBytes')) };
}

/** Usage and quotas need neither the permission for the other settings, nor a server that has them. */
function skipSetting(error: unknown): undefined {
  if (![403, 404, 501].includes(errorResponseOf(error)?.status ?? 0)) throw error;
}

async function readRemote(access: S3Access, name: string): Promise<Pick<BucketSummary, 'remote'>> {
  const found = await readLink((request) => sendS3(access, request), name).catch(skipSetting);
  return found === undefined ? {} : { remote: { target: targetOf(found.link), mode: found.link.mode, state: found.status.state } };
}

async function readRateLimit(access: S3Access, name: string): Promise<Pick<BucketSummary, 'rateLimit'>> {
  const rateLimit = await readBucketLimit(access, name).catch(skipSetting);
  return isLimited(rateLimit) ? { rateLimit } : {};
}

async function readEtag(access: S3Access, name: string): Promise<Pick<BucketSummary, 'etag'>> {
  const response = await sendS3(access, { method: 'GET', path: `/${name}`, query: ETAG_QUERY }).catch(skipSetting);
  const etag = parseResponse(response?.body ?? '')
    .text('Algorithm')
    ?.toLowerCase();
  return etag === undefined || etag === 'md5' ? {} : { etag };
}

async function readBucket(access: S3Access, name: string): Promise<BucketSummary> {
  const head = await send(access, { method: 'HEAD', path: `/${name}` });
  if (head === undefined) throw new Error(`bucket ${name} does not exist`);
  const usage = { objects: numberIn(head.headers['x-rgw-object-count']), bytes: numberIn(head.headers['x-rgw-bytes-used']) };
  const cache = await readCache(access, { name, head });
  const rateLimit = await readRateLimit(access, name);
  if (cache !== undefined) return { name, ...usage, maxObjects: null, maxBytes: null, ...rateLimit, cache };
  const limits = { ...(await readQuota(access, name)), ...rateLimit };
  return { name, ...usage, ...limits, ...(await readEtag(access, name)), ...(await readRemote(access, name)) };
}

const size = (bytes: number | null): string => (bytes === null ? '-' : formatSize(bytes));
const count = (objects: number | null): string => (objects === null ? '-' : String(objects));

function describe(buckets: readonly BucketSummary[]): string {
  const showsRateLimit = buckets.some(({ rateLimit }) => rateLimit !== undefined);
  const showsEtag = buckets.some(({ etag }) => etag !== undefined);
  const showsCache = buckets.some(({ cache }) => cache !== undefined);
  const showsRemote = buckets.some(({ remote }) => remote !== undefined);
  const optional = [
    ...(showsRateLimit ? ['RATE LIMIT'] : []),
    ...(showsEtag ? ['ETAG'] : []),
    ...(showsCache ? CACHE_COLUMNS : []),
    ...(showsRemote ? ['REMOTE'] : []),
  ];
  const note = cacheNote(buckets.map(({ cache }) => cache));
  const table = textTable([
    ['BUCKET', 'OBJECTS', 'BYTES', 'MAX OBJECTS', 'MAX BYTES', ...optional],
    ...buckets.map(({ name, objects, bytes, maxObjects, maxBytes, rateLimit, etag = '-', cache, remote }) => [
      name,
      count(objects),
      size(bytes),
      count(maxObjects),
      size(maxBytes),
      ...(showsRateLimit ? [describeLimit(rateLimit) || '-'] : []),
      ...(showsEtag ? [etag] : []),
      ...(showsCache ? cacheCells(cache) : []),
      ...(showsRemote ? [remote === undefined ? '-' : `${remote.target} (${remote.mode}, ${remote.state})`] : []),
    ]),
  ]);
  return note === undefined ? table : `${table}\n\n${note}`;
}

type Invocation = {
  readonly access: S3Access;
  readonly name: string | undefined;
  /** The limits to change. `null` removes one. */
  readonly quota: Partial<Pick<BucketSummary, 'maxBytes' | 'maxObjects'>>;
  readonly rateLimit: RateLimit | undefined;
  readonly cache: CacheChange | undefined;
  /** As the S3 API names it. */
  readonly etag: string | undefined;
  /** Empty: none any more. */
  readonly namespace: string | undefined;
  readonly releases: boolean;
  readonly json: boolean;
};

function parseCache(
  name: string | undefined,
  values: { readonly [Option in 'cache' | 'max-age' | 'max-bytes' | 'max-objects' | 'etag']?: string | undefined },
): CacheChange | undefined {
  const { cache: cacheSize, 'max-age': age } = values;
  if (cacheSize === undefined && age === undefined) return undefined;
  if (name === undefined) throw new Error('--cache and --max-age require a bucket name');
  if ((values['max-bytes'] ?? values['max-objects'] ?? values.etag) !== undefined)
    throw new Error('--cache and --max-age cannot be combined with --max-bytes, --max-objects or --etag');
  const maxBytes = cacheSize === undefined ? undefined : cacheSizeOption('--cache', cacheSize);
  if (age === undefined) return { maxBytes, maxAgeSeconds: undefined };
  return { maxBytes, maxAgeSeconds: isNone(age) ? null : cacheAgeOption('--max-age', age) };
}

function parseArguments(words: readonly string[]): Invocation {
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      cache: { type: 'string' },
      'max-age': { type: 'string' },
      'max-bytes': { type: 'string' },
      'max-objects': { type: 'string' },
      'no-quota': { type: 'boolean', default: false },
      etag: { type: 'string' },
      namespace: { type: 'string' },
      release: { type: 'boolean' },
      ...RATE_LIMIT_OPTIONS,
      ...ENDPOINT_OPTIONS,
    },
  });
  const name = oneName('bucket', positionals);
  if (name !== undefined) requireBucketName(name);
  const { 'max-bytes': bytes, 'max-objects': objects, 'no-quota': removes, etag, namespace } = values;
  const sets = bytes !== undefined || objects !== undefined;
  if (name === undefined && (sets || removes)) throw new Error('changing a quota requires a bucket name');
  const rateLimit = parseRateLimit(values);
  if (name === undefined && rateLimit !== undefined) throw new Error('changing a rate limit requires a bucket name');
  const option = ['etag', 'namespace', 'release'].find((one) => one in values);
  if (name === undefined && option !== undefined) throw new Error(`--${option} requires a bucket name`);
  if (etag !== undefined && !/^(?:md5|crc64|default)$/i.test(etag)) throw new Error(`--etag is '${etag}': expected md5, crc64 or default`);
  if (namespace !== undefined && !/^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$/.test(namespace))
    throw new Error(`--namespace ${namespace}: expected the name of a Kubernetes namespace`);
  if (sets && removes) throw new Error('--no-quota cannot be combined with --max-bytes or --max-objects');
  const cache = parseCache(name, values);
  if (cache !== undefined && removes) throw new Error('--cache and --max-age cannot be combined with --no-quota');
  const limits = {
    ...(bytes === undefined ? {} : { maxBytes: isNone(bytes) ? null : sizeOption('--max-bytes', bytes) }),
    ...(objects === undefined ? {} : { maxObjects: isNone(objects) ? null : numberOption('--max-objects', objects) }),
  };
  return {
    access: s3Access(process.env, { endpoint: values.endpoint, region: values.region }),
    name,
    quota: removes ? { maxBytes: null, maxObjects: null } : limits,
    rateLimit,
    cache,
    etag: etag?.toUpperCase(),
    namespace,
    releases: values.release === true,
    json: values.json,
  };
}

/** Replaces a setting of a bucket, or removes it where the document is empty. */
async function write(access: S3Access, name: string, setting: { readonly query: string; readonly body: string }): Promise<void> {
  const response = await send(access, { method: setting.body === '' ? 'DELETE' : 'PUT', path: `/${name}`, ...setting });
  if (response === undefined) throw new Error(`bucket ${name} does not exist`);
}

/** PutBucketQuota replaces both limits, so the one that is not named is read first. */
async function changeQuota(access: S3Access, name: string, change: Invocation['quota']): Promise<void> {
  const { maxBytes = null, maxObjects = null } =
    Object.keys(change).length > 1 ? change : { ...(await readQuota(access, name)), ...change };
  const limits = Object.entries({ MaxBytes: maxBytes, MaxObjects: maxObjects })
    .map(([element, limit]) => (limit === null ? '' : `<${element}>${limit}</${element}>`))
    .join('');
  await write(access, name, { query: 'quota', body: limits === '' ? '' : `<QuotaConfiguration>${limits}</QuotaConfiguration>` });
}

async function run({ access, name, quota, rateLimit, cache, etag, namespace, releases, json }: Invocation): Promise<string> {
  if (name !== undefined && releases) await send(access, releaseRequest(name));
  if (name !== undefined && cache !== undefined)
    await changeCache(access, { name, head: await send(access, { method: 'HEAD', path: `/${name}` }) }, cache);
  if (name !== undefined && Object.keys(quota).length > 0) await changeQuota(access, name, quota);
  if (name !== undefined && rateLimit !== undefined) await changeBucketLimit(access, name, rateLimit);
  if (name !== undefined && etag !== undefined) {
    const body = etag === 'DEFAULT' ? '' : `<ETagConfiguration><Algorithm>${etag}</Algorithm></ETagConfiguration>`;
    await write(access, name, { query: ETAG_QUERY, body });
  }
  if (name !== undefined && namespace !== undefined) {
    const body = namespace === '' ? '' : `<BucketNamespace><Name>${namespace}</Name></BucketNamespace>`;
    await write(access, name, { query: 'namespace', body });
  }
  const buckets = await mapConcurrently(name === undefined ? await listBucketNames(access) : [name], (one) => readBucket(access, one));
  return json ? JSON.stringify({ buckets }) : describe(buckets);
}

await runEndpointCommand({ name: 'bucket', help: HELP, parse: parseArguments, run });
