/** Control requests by hand, and a router over memory. */
import { XMLParser } from 'fast-xml-parser';
import type { ControlReply, ControlRequest } from '../../../node/engine/requests.ts';
import { IdentityStore } from '../../../node/identity/identity-store.ts';
import { type Outcome, s3Router } from '../../../node/s3/router.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from './memory-primitives.ts';

/** A request as the data plane hands it up. `target` is decoded: `/bucket/key?name=value`. */
export function controlRequest(
  method: string,
  target: string,
  options: { readonly headers?: Readonly<Record<string, string>>; readonly body?: string; readonly isForm?: boolean } = {},
): ControlRequest {
  const question = target.indexOf('?');
  const path = question < 0 ? target : target.slice(0, question);
  const query = new URLSearchParams(question < 0 ? '' : target.slice(question + 1));
  const [bucket, ...rest] = path.slice(1).split('/');
  const key = rest.join('/');
  return {
    requestId: 'REQUEST',
    method,
    isForm: options.isForm ?? false,
    bucket: bucket === '' ? undefined : bucket,
    key: key === '' ? undefined : key,
    query: new Map(query),
    headers: new Map(Object.entries({ host: '127.0.0.1:9000', ...options.headers })),
    body: Buffer.from(options.body ?? ''),
    accessKey: 'AKIATEST',
    principal: 'root',
  };
}

/** A router over `buckets`; `outcomes` gathers what it observed. */
export function memoryRouter(
  buckets: Map<string, MemoryBucket> = new Map(),
  region = 'eu-west-1',
): { readonly send: (request: ControlRequest) => Promise<ControlReply>; readonly outcomes: Outcome[] } {
  const outcomes: Outcome[] = [];
  const owner = { id: 'owner-id', displayName: 'owner' };
  const primitives = memoryPrimitives(buckets);
  const identities = new IdentityStore(primitives);
  const send = s3Router({ primitives, owner, region, identities }, (outcome) => outcomes.push(outcome));
  return { send, outcomes };
}

export type Send = (request: ControlRequest) => Promise<ControlReply>;

/** A router over one empty bucket, named `bucket`. */
export function oneBucket(): { readonly send: Send; readonly bucket: MemoryBucket } {
  const bucket = emptyBucket();
  return { send: memoryRouter(new Map([['bucket', bucket]])).send, bucket };
}

const lists = /\.(Contents|Version|CommonPrefixes|Buckets\.Bucket|Deleted|Error|Part|Upload)$/;
const named: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };
const parser = new XMLParser({
  ignoreAttributes: true,
  parseTagValue: false,
  trimValues: false,
  processEntities: false,
  tagValueProcessor: (_name, value) =>
    value.replace(/&(\w+|#x[0-9a-f]+);/g, (_whole, name: string) => named[name] ?? String.fromCodePoint(Number(`0${name.slice(1)}`))),
  isArray: (_name, path) => lists.test(String(path)),
});

/** A reply's document, read by a library: elements by name, lists always as lists. */
export function documentOf(reply: ControlReply): Record<string, unknown> {
  const document = parser.parse(reply.body.replace(/^<\?xml.*\?>\n/, '')) as Record<string, Record<string, unknown>>;
  const [root] = Object.values(document);
  // An empty document has no elements.
  return typeof root === 'object' ? root : {};
}

/** The router of a cluster over `buckets`. */
export function clusterRouter(buckets: Map<string, MemoryBucket>): (request: ControlRequest) => Promise<ControlReply> {
  const primitives = memoryPrimitives(buckets);
  const identities = new IdentityStore(primitives);
  const owner = { id: 'owner-id', displayName: 'owner' };
  return s3Router({ primitives, owner, region: 'us-east-1', identities, network: () => sampleConfig() }, () => undefined);
}
