/** A remote, a linked bucket of each mode, and requests without retries that keep their links busy during an upgrade. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { NodeConfig } from '../../node/config/schema.ts';
import { LINK_MODES } from '../../node/text/link-options.ts';
import { openlake } from '../cluster/cluster.ts';
import { type RawClient, rawClient } from '../cluster/signed-request.ts';
import { Bucket, randomObjects } from '../linked/bucket.ts';
import type { Environment } from '../linked/remotes.ts';
import { startOrigin } from '../operator/tenants/origin.ts';
import { waitUntil } from '../support/wait.ts';

const UPLOADING = ['backup', 'writeback'];
/** Each name of a step has its own imported objects, so that none is evicted while another step reads it. */
const MAX_NAMES = 4;
const IMPORTED_PER_NAME = 2;

export type LinkedLoad = AsyncDisposable & {
  readonly remotes: NonNullable<NodeConfig['remotes']>;
  /** Makes the links with the CLI. The remote has a bucket for each already, which is named after its mode in lowercase. */
  readonly link: (env: Environment) => Promise<void>;
  /** Waits for the import of links that were made in another way. */
  readonly sync: (env: Environment) => Promise<void>;
  /** Creates, overwrites, deletes and fetches objects. Steps of the same name must not overlap. */
  readonly step: (client: RawClient, name: string) => Promise<void>;
  /** Both sides have exactly what the steps have left. */
  readonly verify: (env: Environment) => Promise<void>;
};

/** The remote listens on `address`, by default on loopback. */
export async function startLinkedLoad(address?: string): Promise<LinkedLoad> {
  await using stack = new AsyncDisposableStack();
  const { endpoint, keys } = stack.use(await startOrigin(address));
  const originClient = stack.use(
    rawClient({ AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: keys.access_key, AWS_SECRET_ACCESS_KEY: keys.secret_key }),
  );
  const remote = (bucket: string): Bucket => new Bucket([originClient], bucket);
  const imported = randomObjects('imported/', MAX_NAMES * IMPORTED_PER_NAME, 100_000);
  const written = new Map<string, Buffer>();
  const steps = new Map<string, number>();
  for (const mode of LINK_MODES) {
    const bucket = remote(mode.toLowerCase());
    await bucket.must('PUT', '');
    if (mode !== 'Backup') await bucket.put(imported);
  }

  const step: LinkedLoad['step'] = async (client, name) => {
    const number = steps.get(name) ?? 0;
    steps.set(name, number + 1);
    // Most new keys are never written again, so no later upload can hide a lost one.
    const objects = { [`${name}/${number}`]: randomBytes(number % 16 === 0 ? 600_000 : 2000), [`${name}/latest`]: randomBytes(2000) };
    // Old enough to have been uploaded.
    const older = `${name}/${Math.floor(number / 2)}`;
    const olderBody = written.get(older);
    const deleted = number % 4 === 2 ? older : undefined;
    for (const bucket of UPLOADING.map((one) => new Bucket([client], one))) {
      await bucket.put(objects);
      await bucket.assertServes({ ...objects, ...(olderBody && { [older]: olderBody }) });
      if (deleted !== undefined) await bucket.must('DELETE', deleted);
    }
    for (const [key, body] of Object.entries(objects)) written.set(key, body);
    if (deleted !== undefined) written.delete(deleted);
    const firstImported = [...steps.keys()].indexOf(name) * IMPORTED_PER_NAME;
    const [key, body] = Object.entries(imported)[firstImported + (number % IMPORTED_PER_NAME)] ?? assert.fail('too many names');
    const readOnly = new Bucket([client], 'readonly');
    await readOnly.assertServes({ [key]: body });
    await readOnly.must('POST', '', { query: `remote-evict&prefix=${encodeURIComponent(key)}` });
  };

  const verify: LinkedLoad['verify'] = async (env) => {
    using client = rawClient(env);
    const { body } = await new Bucket([client], 'writeback').must('GET', '', { query: 'remote' });
    assert.match(body.toString(), /<Guard>Uploads<\/Guard>/);
    for (const bucket of UPLOADING) {
      const expected = { ...(bucket === 'writeback' && imported), ...Object.fromEntries(written) };
      await remoteCommand(env, ['flush', bucket]);
      await remote(bucket).assertHolds(expected);
      // These judge by the records that both releases have written.
      await remoteCommand(env, ['verify', bucket]);
      if (bucket === 'writeback') await remoteCommand(env, ['evict', bucket]);
      await new Bucket([client], bucket).assertHolds(expected);
    }
    await new Bucket([client], 'readonly').assertHolds(imported);
  };

  const remotes = [{ name: 'origin', endpoint, ...keys }];
  const kept = stack.move();
  return { remotes, link, sync, step, verify, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

async function link(env: Environment): Promise<void> {
  using client = rawClient(env);
  await waitUntil('the cluster version of links', async () => {
    return (await client.send('GET', '/', { query: 'openlake' })).body.includes('"direct"');
  });
  for (const mode of LINK_MODES) {
    const bucket = mode.toLowerCase();
    await remoteCommand(env, [
      'link',
      bucket,
      '--to',
      `origin/${bucket}`,
      '--mode',
      mode,
      ...(mode === 'Backup' ? ['--deletes', 'Mirror'] : []),
    ]);
  }
}

async function sync(env: Environment): Promise<void> {
  for (const bucket of ['readonly', 'writeback']) await remoteCommand(env, ['sync', bucket]);
}

async function remoteCommand(env: Environment, words: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await openlake(['remote', ...words], env);
  assert.equal(code, 0, `openlake remote ${words.join(' ')}: ${stdout}${stderr}`);
}
