/** Shared options and help of the commands that need only an S3 endpoint and credentials. */

import { Semaphore } from '../engine/semaphore.ts';
import { asUsage, runCommand, UsageError } from './run-command.ts';

export const FLAG = { type: 'boolean', default: false } as const;
export const ENDPOINT_OPTIONS = { endpoint: { type: 'string' }, region: { type: 'string' }, json: FLAG } as const;

const ENDPOINT_HELP = `  --endpoint URL     the S3 endpoint (default: $AWS_ENDPOINT_URL)
  --region NAME      the region to sign for (default: $AWS_REGION, then us-east-1)
  --json             print JSON

Credentials are read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a private CA from AWS_CA_BUNDLE.
For a local cluster, '. .openlake/env' sets them. Exit codes: 0 success, 1 a request failed, 2 usage error.`;

type EndpointCommand<Invocation> = {
  readonly name: string;
  /** Ends with the command's own options. */
  readonly help: string;
  /** Options that name what to act on. If one were repeated, all but its last value would be skipped silently. */
  readonly once?: readonly string[];
  /** Throws an Error that describes the usage error. */
  readonly parse: (words: readonly string[]) => Invocation;
  /** Returns the output. */
  readonly run: (invocation: Invocation) => Promise<string>;
};

/** Runs the command with the arguments of this process, and sets its exit code. */
export async function runEndpointCommand<Invocation>({ name, help, once = [], parse, run }: EndpointCommand<Invocation>): Promise<void> {
  const words = process.argv.slice(2);
  if (words.includes('--help') || words.includes('-h')) return console.log(`${help}\n${ENDPOINT_HELP}`);
  await runCommand(name, async () => {
    const repeated = once.find((option) => words.filter((word) => word.split('=', 1)[0] === `--${option}`).length > 1);
    if (repeated !== undefined) throw new UsageError(`--${repeated} can be given only once`);
    const text = await run(asUsage(() => parse(words)));
    if (text !== '') console.log(text);
  });
}

/** Which of some options was given. Throws if several were. */
export function chosen<Name extends string>(values: Readonly<Partial<Record<Name, unknown>>>, names: readonly Name[]): Name | undefined {
  const given = names.filter((name) => values[name] !== undefined && values[name] !== false);
  if (given.length > 1) throw new Error(`--${given.join(' cannot be combined with --')}`);
  return given[0];
}

/** The positional argument, if there is one. */
export function oneName(what: string, positionals: readonly string[]): string | undefined {
  if (positionals.length > 1) throw new Error(`the ${what} is '${positionals.join(' ')}': expected one name`);
  return positionals[0];
}

export function requireBucketName(name: string): void {
  if (!/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name)) throw new Error(`'${name}' is not a valid bucket name`);
}

/** The maximum number of requests in flight. */
const AT_ONCE = 16;

/** Maps with limited concurrency. */
export async function mapConcurrently<One, Answer>(all: readonly One[], ask: (one: One) => Promise<Answer>): Promise<readonly Answer[]> {
  const semaphore = new Semaphore(AT_ONCE);
  return await Promise.all(all.map((one) => semaphore.run(() => ask(one))));
}
