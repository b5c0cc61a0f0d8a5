/**
 * One round of small requests from the AWS SDK for JavaScript. Like most applications, it sends each request by itself, whereas those of
 * `openlake bench` arrive in bursts that a server handles together. Takes a `SdkRound` and prints a `ClientReport`, both as JSON.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { DEFAULT_BUCKET, type Objects } from './loads.ts';

/** What a client reports about a round. */
export type ClientReport = { readonly units: number; readonly perSecond: number; readonly p50Us: number; readonly p99Us: number };

export type SdkRound = Objects & {
  readonly operation: string;
  readonly endpoints: readonly string[];
  readonly seconds: number;
  readonly count?: number;
  readonly maxAttempts: number;
};

const round = JSON.parse(process.argv[2] ?? '') as SdkRound;
const { operation, prefix, sizeBytes, objects, maxAttempts, count = Number.POSITIVE_INFINITY } = round;
const clients = round.endpoints.map((endpoint) => new S3Client({ endpoint, forcePathStyle: true, maxAttempts }));
const Body = randomBytes(sizeBytes);
const latenciesUs: number[] = [];

async function request(client: S3Client): Promise<void> {
  // The load generator's key names, so that its fill serves the reads.
  const object = { Bucket: DEFAULT_BUCKET, Key: prefix + String(randomInt(objects)).padStart(10, '0') };
  if (operation === 'put') return void (await client.send(new PutObjectCommand({ ...object, Body })));
  const bytes = await (await client.send(new GetObjectCommand(object))).Body?.transformToByteArray();
  if (bytes?.length !== sizeBytes) throw new Error(`${object.Key} has ${bytes?.length} bytes: expected ${sizeBytes}`);
}

const startedMs = performance.now();
async function work(client: S3Client): Promise<void> {
  while (performance.now() - startedMs < round.seconds * 1000 && latenciesUs.length < count) {
    const sentMs = performance.now();
    await request(client);
    latenciesUs.push((performance.now() - sentMs) * 1000);
  }
}
await Promise.all(clients.flatMap((client) => Array.from({ length: round.concurrency / clients.length }, () => work(client))));

const sorted = latenciesUs.toSorted((a, b) => a - b);
const [units, quantile] = [sorted.length, (share: number): number => sorted[Math.floor(share * sorted.length)] ?? Number.NaN];
const perSecond = (units * 1000) / (performance.now() - startedMs);
console.log(JSON.stringify({ units, perSecond, p50Us: quantile(0.5), p99Us: quantile(0.99) } satisfies ClientReport));
