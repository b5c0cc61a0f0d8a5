/** The operator's process: `node operator/main.ts`, in a pod or with --kubeconfig. */
import { hostname } from 'node:os';
import { exitAfterOutput } from '../node/runtime/exit.ts';
import { installedVersion } from '../node/runtime/installation.ts';
import { messageOf } from '../node/text/message-of.ts';
import { operatorHelp } from './main/help.ts';
import { runOperator } from './main/operator.ts';
import { readOptions } from './main/options.ts';

/** Returns the exit code. Throws an Error for wrong arguments. */
export async function operatorProcess(args: readonly string[]): Promise<number> {
  const controller = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => controller.abort());
  const options = readOptions(args, { env: process.env, fallbackIdentity: `${hostname()}-${process.pid}-${Date.now().toString(36)}` });
  return await runOperator(options, {
    stop: controller.signal,
    writeLine: (line) => process.stdout.write(`${line}\n`),
    nowMs: Date.now,
  });
}

if (import.meta.main) {
  const args = process.argv.slice(2);
  if (args.includes('--help') || args.includes('--version')) {
    process.stdout.write(args.includes('--help') ? operatorHelp : `${installedVersion()}\n`);
    await exitAfterOutput(0);
  }
  try {
    await exitAfterOutput(await operatorProcess(args));
  } catch (error) {
    process.stderr.write(`openlake operator: ${messageOf(error)}\n`);
    await exitAfterOutput(1);
  }
}
