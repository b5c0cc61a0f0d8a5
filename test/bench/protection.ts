/**
 * `npm run bench:protection`: the overhead of policy evaluation, TLS and encryption at rest. One storage node with four drives, 2 + 2,
 * serves the root user over plain HTTP and each other variant, in interleaved rounds. The server is pinned to one CPU, the load generator
 * to the other.
 *
 *     npm run bench:protection [-- --seconds 2] [--rounds 3] [--pairs 36] [--only "4 KiB"]
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { CreateBucketCommand, PutBucketEncryptionCommand } from '@aws-sdk/client-s3';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { openlake } from '../cluster/cluster.ts';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { type Load, load as loadOf } from './loads.ts';
import { type Figures, measure, medians, prepare, type Store } from './measure.ts';
import { median } from './median.ts';
import { pin, SERVER_PROCESSOR } from './processor-time.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '3' },
    pairs: { type: 'string', default: '36' },
    only: { type: 'string', default: '' },
  },
});
const SMALL = { sizeBytes: 4096, concurrency: 64 };
const LARGE = { sizeBytes: 64 * 1024 ** 2, concurrency: 4, objects: 8 };
const LOADS = [
  loadOf('4 KiB GET, hot, c=64', 'get', { ...SMALL, prefix: 'get/', objects: 256 }),
  loadOf('4 KiB durable PUT, c=64', 'put', { ...SMALL, prefix: 'put/', objects: 100_000 }),
  loadOf('64 MiB GET, c=4', 'get', { ...LARGE, prefix: 'large/' }),
  loadOf('64 MiB PUT, c=4', 'put', { ...LARGE, prefix: 'large-put/' }),
];
const POLICIES = 10;
const DRIVE_BYTES = 8 * 1024 ** 3;

/** A way to the same node: another user, another protocol, another bucket. */
type Way = { readonly name: string; readonly store: Store; readonly bucket: string };

/** Policies of two statements. All of a user's own may have 2,048 bytes together. The one that allows the requests comes last. */
function policies(folder: string): readonly string[] {
  return Array.from({ length: POLICIES }, (_, index) => {
    const bucket = index === POLICIES - 1 ? 'openlake-bench' : `team-${index}`;
    const Statement = [
      { Effect: 'Allow', Action: 's3:*', Resource: `arn:aws:s3:::${bucket}*` },
      { Effect: 'Deny', Action: 's3:*', Resource: `arn:aws:s3:::${bucket}/a/*` },
    ];
    const file = join(folder, `policy-${index}.json`);
    writeFileSync(file, JSON.stringify({ Version: '2012-10-17', Statement }));
    return file;
  });
}

/** A user with these policies; what a client exports to be that user. */
async function makeUser(folder: string, owner: Readonly<Record<string, string>>): Promise<Readonly<Record<string, string>>> {
  const words = policies(folder).flatMap((file) => ['--policy', file]);
  const made = await openlake(['user', 'bench', '--create', ...words], owner);
  const [access = '', secret = ''] = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'].map((name) => made.stdout.match(`${name}=(\\S+)`)?.[1]);
  if (secret === '') throw new Error(`could not create the user: ${made.stdout}${made.stderr}`);
  return { AWS_ACCESS_KEY_ID: access, AWS_SECRET_ACCESS_KEY: secret };
}

async function waysTo(node: NodeProcess, folder: string, ca: CertificateAuthority): Promise<readonly Way[]> {
  const { config } = node;
  const [root] = config.credentials;
  const owner = { AWS_ACCESS_KEY_ID: root?.access_key ?? '', AWS_SECRET_ACCESS_KEY: root?.secret_key ?? '', AWS_CA_BUNDLE: ca.file };
  const [plain, secure] = [`http://${config.listen.s3}`, `https://${config.listen.s3}`];
  const client = clientOf(config);
  try {
    const byDefault = { SSEAlgorithm: 'AES256' } as const;
    const configuration = { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] };
    await client.send(new CreateBucketCommand({ Bucket: 'encrypted' }));
    await client.send(new PutBucketEncryptionCommand({ Bucket: 'encrypted', ServerSideEncryptionConfiguration: configuration }));
    await client.send(new CreateBucketCommand({ Bucket: 'openlake-bench' }));
  } finally {
    client.destroy();
  }
  const user = await makeUser(folder, { ...owner, AWS_ENDPOINT_URL: plain });
  const store = (endpoint: string, env: Readonly<Record<string, string>>): Store => ({
    name: endpoint,
    endpoints: [endpoint],
    env,
    pids: [node.pid],
  });
  return [
    { name: 'root user, HTTP', store: store(plain, owner), bucket: 'openlake-bench' },
    { name: `user with ${POLICIES} policies`, store: store(plain, { ...owner, ...user }), bucket: 'openlake-bench' },
    { name: 'TLS', store: store(secure, owner), bucket: 'openlake-bench' },
    { name: 'encrypted at rest', store: store(plain, owner), bucket: 'encrypted' },
    { name: 'TLS, encrypted at rest', store: store(secure, owner), bucket: 'encrypted' },
  ];
}

/** The load in the way's bucket. */
function within(load: Load, { bucket }: Way): Load {
  return { ...load, words: [...load.words, '--bucket', bucket] };
}

async function measureWork(load: Load, ways: readonly Way[]): Promise<readonly Figures[]> {
  const seen: Figures[][] = ways.map(() => []);
  const prepared = new Set<string>();
  for (const way of ways) {
    if (load.prepared && !prepared.has(way.bucket)) await prepare(way.store, within(load, way));
    prepared.add(way.bucket);
  }
  for (let round = 0; round < Number(values.rounds); round += 1) {
    for (const [index, way] of ways.entries()) seen[index]?.push(await measure(way.store, within(load, way), Number(values.seconds)));
  }
  return seen.map(medians);
}

/**
 * What a user's request costs more than the owner's. That is far less than rounds differ by, as the machine's speed drifts. So two nodes share
 * the processor, one serving the owner and one the user at the same time. A pair of rounds has them do it both ways round.
 */
async function describeCostOfUser(load: Load, [owner, user]: readonly Way[]): Promise<string> {
  await using other = await startNode();
  const [otherOwner, otherUser] = other.ways;
  assert.ok(owner !== undefined && user !== undefined && otherOwner !== undefined && otherUser !== undefined);
  for (const way of [owner, otherOwner]) await prepare(way.store, within(load, way));
  const differenceUs = async (...ways: readonly Way[]): Promise<number> => {
    const [first, second] = await Promise.all(ways.map((way) => measure(way.store, within(load, way), Number(values.seconds))));
    return (second?.processorUs ?? Number.NaN) - (first?.processorUs ?? Number.NaN);
  };
  const differencesUs: number[] = [];
  for (let pair = 0; pair < Number(values.pairs); pair += 1) {
    // Neither the node counts nor who starts first.
    differencesUs.push(((await differenceUs(owner, otherUser)) - (await differenceUs(user, otherOwner))) / 2);
  }
  // By the sign test, the true median lies within about the root of their number from the middle, 95 times in 100.
  const sorted = differencesUs.toSorted((left, right) => left - right);
  const outside = Math.max(0, Math.floor(sorted.length / 2 - Math.sqrt(sorted.length)));
  const [middle, least, most] = [median(sorted), sorted.at(outside), sorted.at(-1 - outside)].map((us) => us?.toFixed(2));
  return `${load.work}: a ${user.name} costs ${middle} us more (95 %: ${least} to ${most} us; ${sorted.length} pairs of rounds)`;
}

async function startNode(): Promise<AsyncDisposable & { readonly ways: readonly Way[] }> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const ca = new CertificateAuthority(folder, 'bench');
  const issued = placeCertificate(join(folder, 'certificate'), { ...ca.issue({ names: 'IP:127.0.0.1', key: P256 }), ca: '' });
  const [config] = await clusterConfigs(folder, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  const node = stack.use(
    new NodeProcess(folder, {
      ...config,
      drives: config.drives.map((drive) => ({ ...drive, capacity_bytes: DRIVE_BYTES })),
      s3_tls: { mode: 'accept', certificate_file: issued.certificate_file, key_file: issued.key_file },
      encryption: { keys: [`bench:${randomBytes(32).toString('base64')}`] },
    }),
  );
  await node.ready();
  pin(node.pid, SERVER_PROCESSOR);
  const ways = await waysTo(node, folder, ca);
  const kept = stack.move();
  return { ways, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

await using node = await startNode();
const { ways } = node;
const wanted = LOADS.filter(({ work }) => work.includes(values.only));
const smallReads = wanted.find((load) => load === LOADS[0]);
if (smallReads !== undefined && Number(values.pairs) > 0) console.log(`${await describeCostOfUser(smallReads, ways)}\n`);
console.log(`| Server CPU time | ${ways.map(({ name }) => name).join(' | ')} |\n|${' --- |'.repeat(ways.length + 1)}`);
for (const load of wanted) {
  const figures = await measureWork(load, ways);
  const plainUs = figures[0]?.processorUs ?? 1;
  const cells = figures.map(({ processorUs }) => `${processorUs.toFixed(1)} us (${(processorUs / plainUs).toFixed(2)} x)`);
  console.log(`| ${load.work}${load.unit === 'MiB' ? ', per MiB' : ''} | ${cells.join(' | ')} |`);
}
