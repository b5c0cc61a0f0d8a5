/** The requests of `npm run bench:kv-cache`. Rows that are compared take turns at going first, so that drift affects both alike. */
import { random, seed } from '../../support/random.ts';
import { settle } from '../measure.ts';
import { pause, waitForStart } from '../processes.ts';
import type { Bucket, Buckets } from './buckets.ts';
import { type Answer, type Engine, type Engines, TOKEN_BYTES } from './engines.ts';
import { LABELS, type Row, type Sample, type Samples, whyNotIn } from './samples.ts';

const HITS_PER_ROUND = 3;
/** Below it are the model's special tokens. */
const FIRST_TOKEN = 100;
const TOKEN_CHOICES = 40_000;
/** For a server to count the requests that it has answered, and for an engine to finish its step. */
const REST_MS = 200;

type Side = { readonly engine: Engine; readonly bucket?: Bucket };
type Servers = { readonly buckets: Buckets; readonly engines: Engines };
type Settings = { readonly tokens: number; readonly rounds: number; readonly say: (text: string) => void };

/** Returns when the engine has saved what it computed, so that the next sample has the CPUs to itself. */
async function take({ engine, bucket }: Side, prompt: readonly number[]): Promise<Sample> {
  const before = await bucket?.traffic();
  const answer = await engine.firstToken(prompt);
  await pause(REST_MS);
  if (bucket === undefined || before === undefined) return { ...answer, reads: 0, readBytes: 0 };
  const savedBytes = before.writtenBytes + (prompt.length - 1 - answer.cachedTokens) * TOKEN_BYTES;
  await waitForStart(`the saved prompt in ${bucket.store.name}`, async () => (await bucket.traffic()).writtenBytes >= savedBytes);
  await settle(bucket.store, 2000);
  const after = await bucket.traffic();
  return { ...answer, reads: after.reads - before.reads, readBytes: after.readBytes - before.readBytes };
}

function inTurn<T>([one, other]: readonly [T, T], turn: number): readonly [T, T] {
  return turn % 2 === 0 ? [one, other] : [other, one];
}

export async function measureRounds({ buckets, engines }: Servers, { tokens, rounds, say }: Settings): Promise<Samples> {
  const plain = { engine: engines.plain };
  const openlake = { engine: engines.openlake, bucket: buckets.openlake };
  const sides = { computed: plain, prefix: plain, miss: openlake, openlake, lmcache: { engine: engines.lmcache, bucket: buckets.minio } };
  const samples: Record<Row, Sample[]> = { computed: [], miss: [], prefix: [], openlake: [], lmcache: [] };
  const record = (row: Row, sample: Sample, computed: Answer): void => {
    const problem = whyNotIn(row, sample, { tokens, bytes: tokens * TOKEN_BYTES, computed });
    if (problem !== undefined) throw new Error(`${LABELS[row]}: ${problem}`);
    samples[row].push(sample);
  };
  const next = random(seed);
  // An engine always computes the last token.
  const newPrompt = (): number[] => Array.from({ length: tokens + 1 }, () => FIRST_TOKEN + Math.floor(next() * TOKEN_CHOICES));
  const stored = newPrompt();
  const load = async (side: Side): Promise<Sample> => {
    await side.engine.forget();
    return await take(side, stored);
  };

  say('storing a prompt, and warming up');
  const reference = await take(plain, stored);
  for (const side of [sides.openlake, sides.lmcache]) {
    await take(side, stored);
    await load(side);
  }
  for (let round = 0; round < rounds; round += 1) {
    say(`round ${round + 1} of ${rounds}`);
    const prompt = newPrompt();
    const [one, other] = inTurn(['computed', 'miss'] as const, round);
    const first = await take(sides[one], prompt);
    record(one, first, first);
    record(other, await take(sides[other], prompt), first);
    for (let hit = 0; hit < HITS_PER_ROUND; hit += 1) {
      record('prefix', await take(plain, prompt), first);
      for (const row of inTurn(['openlake', 'lmcache'] as const, round + hit)) record(row, await load(sides[row]), reference);
    }
  }
  return samples;
}
