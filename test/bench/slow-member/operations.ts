/** The operations whose latency is compared, and their measurement. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { finished } from 'node:stream/promises';
import { messageOf } from '../../../node/text/message-of.ts';
import { sign } from '../../cluster/signed-request.ts';
import { BUCKET, type Member } from '../../faults/slow-cluster.ts';
import { packagePython } from '../../provision/python-package.mjs';
import { MIB } from '../loads.ts';
import { cancellation, DIES_WITH_PARENT } from '../processes.ts';

const S3_SIZES = { '4 KiB': 4096, '12 MiB': 12 * MIB };
/** The client uploads the larger one in several parts. */
const PYTHON_SIZES = { '12 MiB': 12 * MIB, '48 MiB': 48 * MIB };
/** The operations take turns, so that a stall of the machine does not fall on one of them. */
const TURNS = 5;
const TURN_MS = 200;
/** No turn begins after this, so that operations that take seconds end the measurement with fewer samples. */
const LIMIT_MS = 30_000;

type Sample = { readonly ms: number; readonly paths: readonly string[] };
export type Operation = { readonly name: string; readonly run: () => Promise<Sample> };
export type Samples = ReadonlyMap<string, readonly Sample[]>;
export type PythonOptions = { readonly packageFolder: string; readonly transport: string };

/** Discards the response, because collecting 12 MiB would add as much to both sides of a ratio as the nodes take. */
async function timeRequest(
  { config, endpoint, env }: Member,
  path: string,
  { agent, body }: { agent: Agent; body?: Buffer },
): Promise<Sample> {
  const method = body === undefined ? 'GET' : 'PUT';
  const { headers } = sign(method, path, { parts: {}, env, host: config.listen.s3 });
  const beganMs = performance.now();
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(`${endpoint}${path}`, { method, headers, agent }, resolve).on('error', reject).end(body);
  });
  await finished(response.resume());
  if (response.statusCode !== 200) throw new Error(`${config.node.name} returned ${response.statusCode}`);
  return { ms: performance.now() - beganMs, paths: ['http'] };
}

/** Writes the objects that its reads need. Each operation uses the members in turn. */
export async function s3Operations(stack: AsyncDisposableStack, members: readonly Member[]): Promise<Operation[]> {
  const agent = stack.adopt(new Agent({ keepAlive: true }), (own) => own.destroy());
  const inTurn = (send: (member: Member) => Promise<Sample>): Operation['run'] => {
    let count = 0;
    return () => send(members[count++ % members.length] as Member);
  };
  const operations: Operation[] = [];
  for (const [size, sizeBytes] of Object.entries(S3_SIZES)) {
    const body = randomBytes(sizeBytes);
    const pathOf = (use: string, { config }: Member): string => `/${BUCKET}/${use}/${sizeBytes}/${config.node.id}`;
    for (const member of members) await timeRequest(member, pathOf('read', member), { agent, body });
    operations.push(
      { name: `GET ${size}`, run: inTurn((member) => timeRequest(member, pathOf('read', member), { agent })) },
      { name: `PUT ${size}`, run: inTurn((member) => timeRequest(member, pathOf('written', member), { agent, body })) },
    );
  }
  return operations;
}

/** One client serves all measurements, as in a job. It discovers the other nodes from `member`, the slow one too. */
export async function pythonOperations(stack: AsyncDisposableStack, member: Member, options: PythonOptions): Promise<Operation[]> {
  const [program, ...words] = [...DIES_WITH_PARENT, packagePython, join(import.meta.dirname, 'transfers.py'), options.transport];
  const env = { ...member.env, PATH: process.env['PATH'], PYTHONPATH: options.packageFolder };
  const child = spawn(program, words, { env, stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'close');
  stack.defer(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  // A client that has ended is reported by the end of its output.
  child.stdin.on('error', () => undefined);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const transfer = async (operation: string, use: string, sizeBytes: number): Promise<Sample> => {
    child.stdin.write(`${operation} s3://${BUCKET}/python/${use}/${sizeBytes} ${sizeBytes}\n`);
    const line = await lines.next();
    if (line.done === true) throw new Error('the Python client has ended');
    const reply = JSON.parse(line.value) as Sample | { readonly error: string };
    if ('error' in reply) throw new Error(reply.error);
    return reply;
  };
  for (const sizeBytes of Object.values(PYTHON_SIZES)) await transfer('put_from', 'read', sizeBytes);
  return Object.entries(PYTHON_SIZES).flatMap(([size, sizeBytes]) => [
    { name: `get_into ${size}`, run: () => transfer('get_into', 'read', sizeBytes) },
    { name: `put_from ${size}`, run: () => transfer('put_from', 'written', sizeBytes) },
  ]);
}

/** Runs one request at a time. Those that fail are added to `failures`. */
export async function measure(operations: readonly Operation[], failures: string[]): Promise<Samples> {
  const samples = new Map(operations.map(({ name }) => [name, [] as Sample[]]));
  const limitMs = performance.now() + LIMIT_MS;
  for (let turn = 0; turn < TURNS && performance.now() < limitMs; turn++) {
    for (const { name, run } of operations) {
      const endMs = performance.now() + TURN_MS;
      do {
        cancellation.signal.throwIfAborted();
        try {
          samples.get(name)?.push(await run());
        } catch (error) {
          failures.push(`${name}: ${messageOf(error)}`);
        }
      } while (performance.now() < endMs);
    }
  }
  return samples;
}
