/** Clients without retries behind a load balancer, which takes a node out of service before it restarts. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type RawClient, rawClient } from '../cluster/signed-request.ts';
import { waitUntil } from '../support/wait.ts';

const BUCKET = '/under-load';
/** Inline in the record, and staged. */
const SIZES_BYTES = [4096, 600_000];

export type NodeLoad = {
  /** The number of writes so far. Throws the first failure. */
  readonly writes: () => number;
  /** Resolves after the request in flight, with the number of writes. Throws the first failure. */
  readonly end: () => Promise<number>;
};

type Work = {
  /** The bodies by path, also those from before a restart. */
  readonly written: Map<string, Buffer>;
  /** Further requests of each round. */
  readonly more: ((client: RawClient, name: string) => Promise<void>) | undefined;
};

export async function createLoadBucket(env: Readonly<Record<string, string>>): Promise<void> {
  using client = rawClient(env);
  assert.equal((await client.send('PUT', BUCKET)).status, 200);
}

/** Overwrites and reads keys of its own through one endpoint. */
export function loadNode(env: Readonly<Record<string, string>>, name: string, { written, more }: Work): NodeLoad {
  const state = { isEnding: false, writes: 0 };
  const work = async (): Promise<void> => {
    using client = rawClient(env);
    do {
      for (const sizeBytes of SIZES_BYTES) {
        const path = `${BUCKET}/${name}-${sizeBytes}`;
        const expected = written.get(path);
        if (expected !== undefined) {
          const { status, body } = await client.send('GET', path);
          assert.ok(status === 200 && body.equals(expected), `GET ${path}: ${status} ${body.subarray(0, 400).toString()}`);
        }
        const body = randomBytes(sizeBytes);
        const reply = await client.send('PUT', path, { body });
        assert.equal(reply.status, 200, `PUT ${path}: ${reply.body.toString()}`);
        written.set(path, body);
        state.writes += 1;
      }
      await more?.(client, name);
    } while (!state.isEnding);
  };
  let failure: Error | undefined;
  const over = work().catch((cause: unknown) => {
    failure = new Error(`a request of ${name} failed at ${new Date().toISOString()}, after ${state.writes} writes`, { cause });
  });
  const writes = (): number => {
    if (failure !== undefined) throw failure;
    return state.writes;
  };
  return {
    writes,
    end: async () => {
      state.isEnding = true;
      await over;
      return writes();
    },
  };
}

/** A second connection could idle until a draining node closes it. A request that crosses that must be retried, as the manual says. */
export function onOneConnection(client: RawClient): RawClient {
  let last: Promise<unknown> = Promise.resolve();
  const send: RawClient['send'] = (...request) => {
    const reply = last.then(() => client.send(...request));
    last = reply;
    return reply;
  };
  return { ...client, send };
}

/** Waits for ten more writes of each client. */
export async function goOn(clients: readonly NodeLoad[]): Promise<void> {
  const wanted = clients.map(({ writes }) => writes() + 10);
  await waitUntil('more writes', () => clients.every(({ writes }, index) => writes() >= (wanted[index] ?? 0)));
}
