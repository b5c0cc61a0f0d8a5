/** A user's empty folder outside of the checkout: programs run there as from a terminal, whatever started the tests. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { rawClient } from '../cluster/signed-request.ts';
import { assertConsoleServed } from '../console/served.ts';

export const root: string = join(import.meta.dirname, '..', '..');

const execute = promisify(execFile);
const pathFolders = (process.env['PATH'] ?? '').split(delimiter);

export type Outside = {
  readonly folder: string;
  /** Runs a program there; returns what it printed, throws with that when it fails. */
  readonly run: (program: string, ...args: readonly string[]) => Promise<string>;
};

/** Makes `folder`. Programs in there find the machine's Node, not that of the checkout. */
export function outside(folder: string, added: Readonly<Record<string, string>> = {}): Outside {
  mkdirSync(folder, { recursive: true });
  // What npm tells its scripts about this checkout would reach the npm that a test starts.
  const kept = Object.entries(process.env).filter(
    ([name]) => !/^(npm_(package|lifecycle|command|config_local_prefix)|INIT_CWD$|NODE$)/.test(name),
  );
  const ownPath = pathFolders.filter((entry) => !entry.includes('node_modules'));
  const env = { ...Object.fromEntries(kept), PATH: ownPath.join(delimiter), ...added };
  const run = async (program: string, ...args: readonly string[]): Promise<string> => {
    try {
      const { stdout, stderr } = await execute(program, args, { cwd: folder, env, maxBuffer: 64 * 1024 * 1024 });
      return stdout + stderr;
    } catch (error) {
      const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
      throw new Error(`${program} ${args.join(' ')} in ${folder} failed:\n${stdout}\n${stderr}`, { cause: error });
    }
  };
  return { folder, run };
}

/** Starts the cluster that `openlake up` makes of nothing, stores an object, reads it, loads the console, and stops the cluster. */
export async function storeObject({ folder, run }: Outside): Promise<string> {
  try {
    const said = await run('npx', 'openlake', 'up', '--detach');
    const exported = readFileSync(join(folder, '.openlake', 'env'), 'utf8').matchAll(/^export (\w+)='?(.*?)'?$/gm);
    const env = Object.fromEntries([...exported].map(([, name = '', value = '']) => [name, value]));
    using client = rawClient(env);
    const replies = [
      await client.send('PUT', '/first'),
      await client.send('PUT', '/first/object', { body: 'from outside' }),
      await client.send('GET', '/first/object'),
    ];
    const [, , read] = replies;
    if (replies.some(({ status }) => status !== 200) || read?.body.toString() !== 'from outside') {
      throw new Error(`answers: ${replies.map(({ status, body }) => `${status} ${body.toString()}`).join(', ')}`);
    }
    assert.equal(/^ +console +(\S+)$/m.exec(said)?.[1], env['OPENLAKE_CONSOLE_URL']);
    await assertConsoleServed(env['OPENLAKE_CONSOLE_URL'] ?? '');
    return said;
  } finally {
    await run('npx', 'openlake', 'down');
  }
}
