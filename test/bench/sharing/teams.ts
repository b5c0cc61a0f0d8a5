/** Users who load one node of a cluster, each with a bucket of its own. */
import { Agent, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { addEmployee, iamCaller, policyOf } from '../../cluster/iam-requests.ts';
import { type Parts, sign } from '../../cluster/signed-request.ts';

export const MIB = 2 ** 20;
const SLOW_PIECE_BYTES = 64 * 1024;

export type Call = Pick<Parts, 'query'> & {
  readonly method: string;
  /** Empty for the bucket. */
  readonly key: string;
  readonly body?: Buffer;
  /** The rate at which the body is sent. */
  readonly bytesPerSecond?: number;
};

export type Team = Disposable & {
  /** Resolves with the status, or with 0 if the connection broke. The response is discarded, so that the client costs little. */
  readonly send: (call: Call) => Promise<number>;
};

export type Load = {
  /** The requests that have succeeded so far. */
  readonly succeeded: () => number;
  readonly failed: () => number;
  /** Resolves when the requests in flight have ended. */
  readonly stop: () => Promise<void>;
};

async function writeSlowly(outgoing: ReturnType<typeof request>, body: Buffer, bytesPerSecond: number): Promise<void> {
  for (let offset = 0; offset < body.length && !outgoing.destroyed; offset += SLOW_PIECE_BYTES) {
    outgoing.write(body.subarray(offset, offset + SLOW_PIECE_BYTES));
    await sleep((1000 * SLOW_PIECE_BYTES) / bytesPerSecond);
  }
  outgoing.end();
}

function teamOf(host: string, bucket: string, env: Readonly<Record<string, string>>): Team {
  const agent = new Agent({ keepAlive: true, timeout: 30_000 });
  const send = ({ method, key, query, body = Buffer.alloc(0), bytesPerSecond }: Call): Promise<number> => {
    const path = key === '' ? `/${bucket}` : `/${bucket}/${key}`;
    const { headers } = sign(method, path, { parts: query === undefined ? {} : { query }, env, host });
    const url = `http://${host}${path}${query === undefined ? '' : `?${query}`}`;
    return new Promise((resolve) => {
      const outgoing = request(url, { method, agent, headers: { ...headers, 'content-length': body.length } }, (incoming) => {
        incoming.on('close', () => resolve(incoming.complete ? (incoming.statusCode ?? 0) : 0)).resume();
      });
      outgoing.on('error', () => resolve(0));
      if (bytesPerSecond === undefined) outgoing.end(body);
      else void writeSlowly(outgoing, body, bytesPerSecond);
    });
  };
  return { send, [Symbol.dispose]: () => agent.destroy() };
}

/** Creates the users `busy` and `other` and their buckets through this node. */
export async function createTeams(config: NodeConfig): Promise<{ readonly busy: Team; readonly other: Team }> {
  using root = iamCaller(config, config.credentials[0]);
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
  await root.call('CreateGroup', { GroupName: 'staff' });
  await root.call('PutGroupPolicy', { GroupName: 'staff', PolicyName: 'all', PolicyDocument });
  const create = async (name: string): Promise<Team> => {
    const keys = await addEmployee(root, name);
    const team = teamOf(config.listen.s3, name, { AWS_ACCESS_KEY_ID: keys.access_key, AWS_SECRET_ACCESS_KEY: keys.secret_key });
    await must(team, { method: 'PUT', key: '' });
    return team;
  };
  return { busy: await create('busy'), other: await create('other') };
}

export async function must(team: Team, call: Call): Promise<void> {
  const status = await team.send(call);
  if (status !== 200) throw new Error(`${call.method} of '${call.key}' returned ${status}`);
}

/** Stores objects whose keys are the prefix and a number. */
export async function fill(team: Team, prefix: string, { count, body }: { readonly count: number; readonly body: Buffer }): Promise<void> {
  let next = 0;
  const connection = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await must(team, { method: 'PUT', key: `${prefix}${next - 1}`, body });
    }
  };
  await Promise.all(Array.from({ length: 8 }, connection));
}

/** Keeps one request in flight on each connection. `callOf` gets the number of the request. */
export function startLoad(team: Team, connections: number, callOf: (number: number) => Call): Load {
  const stopping = new AbortController();
  let [started, succeeded, failed] = [0, 0, 0];
  const connection = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      started += 1;
      if ((await team.send(callOf(started))) === 200) succeeded += 1;
      else failed += 1;
    }
  };
  const running = Promise.all(Array.from({ length: connections }, connection));
  const stop = async (): Promise<void> => {
    stopping.abort();
    await running;
  };
  return { succeeded: () => succeeded, failed: () => failed, stop };
}
