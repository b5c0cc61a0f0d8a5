/** `openlake bucket`: shows what buckets use, and sets their quotas, with nothing but an S3 endpoint and its keys. */

import { parseArgs } from 'node:util';
import { readInteger } from '../text/number.ts';
import { formatBytes } from './bench-report.ts';
import { askAll, ENDPOINT_OPTIONS, oneName, runCommand } from './endpoint-command.ts';
import { numberOption, sizeOption } from './option-values.ts';
import { type S3Access, type S3Answer, s3Access, sendS3 } from './s3-request.ts';
import { textTable } from './text-table.ts';

const HELP = `openlake bucket [NAME]: shows what buckets use, and their quotas
openlake bucket NAME --max-bytes SIZE --max-objects N: sets limits of its quota; a limit that is not named stays
openlake bucket NAME --no-quota: removes the quota
openlake bucket NAME --namespace NS: lets resources of this Kubernetes namespace manage the bucket.
  A bucket that leaves a namespace loses its policy and ACL, and the users of that namespace lose their permissions on it

  --max-bytes SIZE   what the bucket may hold: 4096, 500GB, 2TiB, or none
  --max-objects N    how many objects it may hold, or none
  --no-quota         no limits
  --namespace NS     a namespace of Kubernetes, or '' for none`;

/** `null`: not known, or no limit. */
type BucketFacts = {
  readonly name: string;
  readonly objects: number | null;
  readonly bytes: number | null;
  readonly maxObjects: number | null;
  readonly maxBytes: number | null;
};

type Send = (method: string, path: string, parts?: { readonly query?: string; readonly body?: string }) => Promise<S3Answer>;

function sender(access: S3Access): Send {
  return async (method, path, parts = {}) => await sendS3(access, { method, path, ...parts, nowMs: Date.now() });
}

function numberIn(text: string | null | undefined): number | null {
  return readInteger(text ?? '') ?? null;
}

async function readQuota(send: Send, name: string): Promise<Pick<BucketFacts, 'maxBytes' | 'maxObjects'>> {
  const quota = await send('GET', `/${name}`, { query: 'quota' });
  const limit = (element: string): number | null => numberIn(new RegExp(`<${element}>(\\d+)</${element}>`).exec(quota.body)?.[1]);
  return { maxObjects: limit('MaxObjects'), maxBytes: limit('MaxBytes') };
}

async function readBucket(send: Send, name: string): Promise<BucketFacts> {
  const head = await send('HEAD', `/${name}`);
  if (head.status === 404) throw new Error(`there is no bucket ${name}`);
  return {
    name,
    objects: numberIn(head.headers.get('x-rgw-object-count')),
    bytes: numberIn(head.headers.get('x-rgw-bytes-used')),
    ...(await readQuota(send, name)),
  };
}

async function readAll(send: Send): Promise<readonly BucketFacts[]> {
  const names: string[] = [];
  let token: string | undefined = '';
  while (token !== undefined) {
    const page = await send('GET', '/', token === '' ? {} : { query: `continuation-token=${encodeURIComponent(token)}` });
    names.push(...[...page.body.matchAll(/<Name>([^<]+)<\/Name>/g)].map(([, name]) => name as string));
    token = /<ContinuationToken>([^<]+)<\/ContinuationToken>/.exec(page.body)?.[1];
  }
  return await askAll(names, (name) => readBucket(send, name));
}

const size = (bytes: number | null): string => (bytes === null ? '-' : formatBytes(bytes));
const count = (objects: number | null): string => (objects === null ? '-' : String(objects));

function describe(buckets: readonly BucketFacts[]): string {
  const rows = [
    ['BUCKET', 'OBJECTS', 'BYTES', 'MAX OBJECTS', 'MAX BYTES'],
    ...buckets.map((bucket) => [bucket.name, count(bucket.objects), size(bucket.bytes), count(bucket.maxObjects), size(bucket.maxBytes)]),
  ];
  return textTable(rows);
}

type Order = {
  readonly access: S3Access;
  readonly name: string | undefined;
  /** The limits to change. `null` removes one. */
  readonly quota: Partial<Pick<BucketFacts, 'maxBytes' | 'maxObjects'>>;
  /** Empty: none any more. */
  readonly namespace: string | undefined;
  readonly json: boolean;
};

const isNone = (text: string): boolean => /^(?:none|unlimited)$/i.test(text.trim());

function parseOrder(words: readonly string[]): Order {
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      'max-bytes': { type: 'string' },
      'max-objects': { type: 'string' },
      'no-quota': { type: 'boolean', default: false },
      namespace: { type: 'string' },
      ...ENDPOINT_OPTIONS,
    },
  });
  const name = oneName('bucket', positionals);
  if (name !== undefined && !/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name)) throw new Error(`'${name}' is no name of a bucket`);
  const { 'max-bytes': bytes, 'max-objects': objects, 'no-quota': removes, namespace } = values;
  const sets = bytes !== undefined || objects !== undefined;
  if (name === undefined && (sets || removes)) throw new Error('no bucket: expected a name before the quota');
  if (name === undefined && namespace !== undefined) throw new Error('no bucket: expected a name before the namespace');
  if (namespace !== undefined && !/^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$/.test(namespace))
    throw new Error(`--namespace ${namespace}: expected the name of a Kubernetes namespace`);
  if (sets && removes) throw new Error('--no-quota cannot be combined with --max-bytes or --max-objects');
  const limits = {
    ...(bytes === undefined ? {} : { maxBytes: isNone(bytes) ? null : sizeOption('--max-bytes', bytes) }),
    ...(objects === undefined ? {} : { maxObjects: isNone(objects) ? null : numberOption('--max-objects', objects) }),
  };
  return {
    access: s3Access(process.env, { endpoint: values.endpoint, region: values.region }),
    name,
    quota: removes ? { maxBytes: null, maxObjects: null } : limits,
    namespace,
    json: values.json,
  };
}

/** Replaces a setting of a bucket, or removes it where the document is empty. */
async function write(send: Send, name: string, setting: { readonly query: string; readonly body: string }): Promise<void> {
  const { query, body } = setting;
  const answer = body === '' ? await send('DELETE', `/${name}`, { query }) : await send('PUT', `/${name}`, { query, body });
  if (answer.status === 404) throw new Error(`there is no bucket ${name}`);
}

/** PutBucketQuota replaces both limits, so the one that is not named is read first. */
async function changeQuota(send: Send, name: string, change: Order['quota']): Promise<void> {
  const { maxBytes = null, maxObjects = null } = Object.keys(change).length > 1 ? change : { ...(await readQuota(send, name)), ...change };
  const limits = Object.entries({ MaxBytes: maxBytes, MaxObjects: maxObjects })
    .map(([element, limit]) => (limit === null ? '' : `<${element}>${limit}</${element}>`))
    .join('');
  await write(send, name, { query: 'quota', body: limits === '' ? '' : `<QuotaConfiguration>${limits}</QuotaConfiguration>` });
}

async function carryOut({ access, name, quota, namespace, json }: Order): Promise<string> {
  const send = sender(access);
  if (name !== undefined && Object.keys(quota).length > 0) await changeQuota(send, name, quota);
  if (name !== undefined && namespace !== undefined) {
    const body = namespace === '' ? '' : `<BucketNamespace><Name>${namespace}</Name></BucketNamespace>`;
    await write(send, name, { query: 'namespace', body });
  }
  const buckets = name === undefined ? await readAll(send) : [await readBucket(send, name)];
  return json ? JSON.stringify({ buckets }) : describe(buckets);
}

await runCommand({ name: 'bucket', help: HELP, parse: parseOrder, carryOut });
