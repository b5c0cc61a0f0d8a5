/**
 * No external file can crash a node. A cluster under load gets malformed certificates, keys, CA bundles, and per-node and shared TOML
 * files, on all nodes at once, and is then restarted with malformed files.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { ConfigView } from '../../node/admin/schemas.ts';
import { SHARED_FILE } from '../../node/config/file.ts';
import { renderOwnPart, renderSharedPart } from '../../node/config/render.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { basicConstraints, dnsName, extension, makeCertificate, makeKey, names, pemOf } from '../certificate-builder.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { random, seed } from '../support/random.ts';

const Bucket = 'under-load';
const NAME = 'nodes.example.com';
/** The size of the random sample of changes; more follow if nodes detected few. */
const CHANGES = 45;
/** How often all changes may be made, before a node that refuses too few fails the test. */
const ROUNDS = 5;
/** What a node logs then, and how often it has to. */
const REFUSED = 'the changed configuration was rejected';
const FEWEST_REFUSED = 10;
/** Long enough for a node to see a change in its folder; it looks at certificates once a second. */
const LOOK_MS = 150;
/** All files that the nodes read are in one folder, as the operator's Secret does in a pod. */
const folder = temporaryFolder();
const read = path.join(folder.path, 'read');
const next = random(seed);
const ca = makeKey('P-256');
const caPem = pemOf(makeCertificate({ subject: 'ours', issuer: 'ours', key: ca, signer: ca, extensions: [basicConstraints(true)] }));
const running: NodeProcess[] = [];
/** The valid content of each file. */
const good = new Map<string, string>();
let configs: readonly NodeConfig[] = [];
let clients: readonly S3Client[] = [];

type Wish = { readonly kind?: string; readonly further?: Buffer; readonly hash?: 'sha1' };

/** A certificate that all nodes show, and its key. */
function issue({ kind = 'P-256', further, hash }: Wish = {}): { readonly 'tls.crt': string; readonly 'tls.key': string } {
  const key = makeKey(kind);
  const extensions = [names(dnsName(NAME)), ...(further === undefined ? [] : [further])];
  const certificate = makeCertificate({
    subject: 'node',
    issuer: 'ours',
    key,
    signer: ca,
    extensions,
    ...(hash === undefined ? {} : { hash }),
  });
  return { 'tls.crt': pemOf(certificate), 'tls.key': key.export({ type: 'pkcs8', format: 'pem' }) as string };
}

/** Replaces a file as editors do. */
function place(name: string, content: string | Buffer): void {
  const file = path.join(read, name);
  writeFileSync(`${file}.new`, content, { mode: 0o600 });
  rmSync(file, { recursive: true, force: true });
  renameSync(`${file}.new`, file);
}

function restore(): void {
  for (const [name, text] of good) place(name, text);
}

type Damage = (name: string, text: string) => void;
const saved =
  (change: (text: string) => string | Buffer): Damage =>
  (name, text) =>
    place(name, change(text));
const instead =
  (make: (file: string) => void): Damage =>
  (name) => {
    const file = path.join(read, name);
    rmSync(file, { force: true });
    make(file);
  };

const damages: Readonly<Record<string, Damage>> = {
  'a byte-order mark': saved((text) => `\uFEFF${text}`),
  'UTF-16': saved((text) => Buffer.from(`\uFEFF${text}`, 'utf16le')),
  'CR LF': saved((text) => text.replaceAll('\n', '\r\n')),
  'a blank before it': saved((text) => ` ${text}`),
  'cut off': saved((text) => text.slice(0, Math.floor((text.length * next()) / 2))),
  nothing: saved(() => ''),
  noise: saved(() => randomBytes(3000)),
  'too much': saved((text) => text + '#'.repeat(3 * 2 ** 20)),
  'quotes in it': saved((text) => text.replace(/[A-Za-z0-9]{6}/, '"""')),
  'no file': instead(() => undefined),
  'a folder': instead((file) => mkdirSync(file)),
  'a pipe': instead((file) => execFileSync('mkfifo', [file])),
  'a link to nowhere': instead((file) => symlinkSync('nowhere', file)),
  'a link to itself': instead((file) => symlinkSync(path.basename(file), file)),
};

/** Certificates with their keys, all in order in PEM. */
const renewals: Readonly<Record<string, Wish>> = {
  'RSA of 8192 bits': { kind: 'rsa-8192' },
  'RSA with exponent 3': { kind: 'rsa-2048-3' },
  'P-521': { kind: 'P-521' },
  'an unknown critical extension': { further: extension('1.2.3.4', Buffer.from('0500', 'hex'), { critical: true }) },
  'a signature with SHA-1': { hash: 'sha1' },
  'RSA of 2048 bits': { kind: 'rsa-2048' },
  Ed25519: { kind: 'ed25519' },
};

function renew(wish: Wish): void {
  for (const [name, text] of Object.entries(issue(wish))) place(name, text);
}

async function roundTrip(client: S3Client): Promise<void> {
  const [Key, Body] = [randomBytes(8).toString('hex'), randomBytes(20_000)];
  await client.send(new PutObjectCommand({ Bucket, Key, Body }));
  const reply = await client.send(new GetObjectCommand({ Bucket, Key }));
  assert.ok(Body.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)), `${Key}: other bytes came back`);
}

async function refusals(): Promise<readonly string[]> {
  return await Promise.all(running.map(async (node) => ((await node.admin('/v1/config')) as ConfigView).refusal));
}

async function startAll(): Promise<void> {
  running.splice(0, running.length, ...configs.map((config) => new NodeProcess(read, config, { written: true })));
  await Promise.all(running.map((node) => node.ready()));
}

before(async () => {
  mkdirSync(read);
  const file = (name: string): string => path.join(read, name);
  const peer_tls = {
    mode: 'require' as const,
    certificate_file: file('tls.crt'),
    key_file: file('tls.key'),
    ca_file: file('ca.crt'),
    name: NAME,
  };
  configs = (await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 })).map((config) => ({ ...config, peer_tls }));
  for (const config of configs) good.set(`${config.node.name}.toml`, renderOwnPart(config));
  good.set(SHARED_FILE, renderSharedPart(configs[0] as NodeConfig));
  for (const [name, text] of Object.entries({ ...issue(), 'ca.crt': caPem })) good.set(name, text);
  restore();
  await startAll();
  clients = running.map((node) => node.client());
  await clients[0]?.send(new CreateBucketCommand({ Bucket }));
});
after(async () => {
  for (const client of clients) client.destroy();
  await Promise.all(running.map((node) => node[Symbol.asyncDispose]()));
  folder[Symbol.dispose]();
});

function hasRefusedEnough({ log }: NodeProcess): boolean {
  return log.split(REFUSED).length > FEWEST_REFUSED;
}

test('a running cluster keeps serving with any malformed file, and loads the next valid one', async () => {
  const stopping = new AbortController();
  let requests = 0;
  let fault = '';
  const load = clients.map(async (client) => {
    while (!stopping.signal.aborted) {
      await roundTrip(client);
      requests += 2;
    }
  });
  const failed = Promise.all(load).catch((error: unknown) => assert.fail(`seed ${seed}, after ${fault}: ${String(error)}`));
  const files = ['tls.crt', 'tls.key', 'ca.crt', SHARED_FILE, 'p0-1.toml'];
  const steps = [
    ...files.flatMap((name) =>
      Object.entries(damages).map(([what, damage]) => [`${what} in ${name}`, () => damage(name, good.get(name) ?? '')] as const),
    ),
    ...Object.entries(renewals).map(([what, wish]) => [what, () => renew(wish)] as const),
  ];
  const shuffled = () => steps.map((step) => [next(), step] as const).toSorted(([left], [right]) => left - right);
  for (const [index, [, [what, damage]]] of Array.from({ length: ROUNDS }, shuffled).flat().entries()) {
    // A node misses changes that are over before it looks. After an unreadable file, it looks only once a second.
    if (index >= CHANGES && running.every(hasRefusedEnough)) break;
    fault = what;
    damage();
    await sleep(LOOK_MS);
    restore();
  }
  await until(async () => (await refusals()).every((reason) => reason === ''), `seed ${seed}: all nodes to use the repaired files`);
  stopping.abort();
  await failed;
  assert.ok(requests > 100, `${requests} requests`);
  for (const node of running) {
    assert.ok(hasRefusedEnough(node), `seed ${seed}: hardly anything was refused\n${node.log}`);
    assert.doesNotMatch(node.log, /unexpected error in the control plane/);
  }
});

test('restarted with unusable files, all nodes fall back to the last valid ones', async () => {
  const broken: Readonly<Record<string, () => void>> = {
    'a certificate of no use': () => renew(renewals['RSA of 8192 bits'] ?? {}),
    'a broken shared part and no key': () => {
      damages['cut off']?.(SHARED_FILE, good.get(SHARED_FILE) ?? '');
      damages['no file']?.('tls.key', '');
    },
  };
  for (const [what, damage] of Object.entries(broken)) {
    await Promise.all(running.map((node) => node.end('SIGINT')));
    damage();
    await startAll();
    assert.ok(
      (await refusals()).every((reason) => reason.length > 20),
      `${what}: every node reports why its files are not used`,
    );
    await Promise.all(clients.map(roundTrip));
    restore();
    await until(async () => (await refusals()).every((reason) => reason === ''), `${what}: all nodes to use the repaired files`);
  }
});
