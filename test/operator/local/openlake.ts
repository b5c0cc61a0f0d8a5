/** Runs the `openlake` command, with fixture-application in place of the storage node. */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { stringify } from 'yaml';
import type { StatusReport } from '../../../operator/local/status.ts';
import { waitForValue } from '../../support/wait.ts';
import { sampleDocument } from '../sample-cluster.ts';

const root = path.resolve(import.meta.dirname, '../../..');

export type Outcome = { readonly code: number; readonly output: string; readonly errors: string };

/** Starts the command and returns its process. */
export function start(args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [path.join(root, 'operator/cli/main.ts'), ...args], {
    env: { ...process.env, OPENLAKE_APPLICATION_ROOT: path.join(root, 'test/operator/fixture-application') },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

/** Runs the command and waits for its end. */
export function openlake(...args: string[]): Promise<Outcome> {
  return finish(start(args));
}

export function finish(child: ChildProcess): Promise<Outcome> {
  let output = '';
  let errors = '';
  child.stdout?.on('data', (chunk: Buffer) => (output += chunk.toString()));
  child.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  return new Promise((resolve) =>
    child.once('close', (code, signal) => resolve({ code: code ?? (signal === null ? 1 : 128), output, errors })),
  );
}

/** A data directory with a resource file. After the test its cluster is stopped, and the directory removed. */
export function directory(
  context: TestContext,
  change?: Parameters<typeof sampleDocument>[0],
): { readonly data: string; readonly file: string } {
  const folder = mkdtempSync(path.join(os.tmpdir(), 'openlake-local-'));
  const data = path.join(folder, 'data');
  const file = path.join(folder, 'cluster.yaml');
  writeFileSync(file, stringify(sampleDocument(change)));
  context.after(async () => {
    await openlake('down', '--data', data);
    rmSync(folder, { recursive: true, force: true });
  });
  return { data, file };
}

export async function statusOf(data: string): Promise<StatusReport> {
  const { output, errors } = await openlake('status', '--json', '--data', data);
  if (output === '') throw new Error(errors);
  return JSON.parse(output) as StatusReport;
}

/** Polls the status until `condition` holds. */
export function until(data: string, condition: (report: StatusReport) => boolean): Promise<StatusReport> {
  return waitForValue(condition.toString(), () => statusOf(data), condition);
}
