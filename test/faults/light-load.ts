/** A light load on slow-cluster.ts, from which the nodes can tell that a member is slow. It checks every byte, and never retries. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BUCKET, type Member } from './slow-cluster.ts';

const STREAMS = [
  { sizeBytes: 4096, pauseMs: 50 },
  { sizeBytes: 4 * 2 ** 20, pauseMs: 1000 },
] as const;

export type LightLoad = AsyncDisposable & {
  /** Objects written and read back so far. */
  readonly rounds: () => number;
  readonly failures: readonly string[];
};

/** Throws unless the object is stored and returned. */
export async function writeAndRead({ client }: Member, key: string, body: Buffer): Promise<void> {
  const written = await client.send('PUT', `/${BUCKET}/${key}`, { body });
  if (written.status !== 200) throw new Error(`PUT returned ${written.status} ${written.code}`);
  const read = await client.send('GET', `/${BUCKET}/${key}`);
  if (read.status !== 200) throw new Error(`GET returned ${read.status} ${read.code}`);
  if (!read.body.equals(body)) throw new Error('GET returned wrong bytes');
}

/** Uses these members in turn. */
export function startLightLoad(members: readonly Member[]): LightLoad {
  const state = { isOver: false, rounds: 0 };
  const failures: string[] = [];
  const streams = STREAMS.map(async ({ sizeBytes, pauseMs }) => {
    const body = randomBytes(sizeBytes);
    for (let round = 0; !state.isOver; round++) {
      const member = members[round % members.length] as Member;
      const key = `light/${sizeBytes}/${member.config.node.id}`;
      // An older version must not pass for this one.
      body.writeUInt32BE(round);
      try {
        await writeAndRead(member, key, body);
        state.rounds += 1;
      } catch (error) {
        failures.push(`${key} through ${member.config.node.name}: ${String(error)}`);
      }
      await sleep(pauseMs);
    }
  });
  const end = async (): Promise<void> => {
    state.isOver = true;
    await Promise.all(streams);
  };
  return { rounds: () => state.rounds, failures, [Symbol.asyncDispose]: end };
}
