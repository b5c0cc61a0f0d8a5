/**
 * The commands `openlake serve`, `node`, `bench`, `bucket`, `user`, `key`, `policy`, `drive` and `fabric`, which run programs of the storage
 * node with the same arguments.
 */
import { spawn } from 'node:child_process';
import path from 'node:path';
import { applicationRoot, programFile } from '../../node/runtime/installation.ts';
import type { Command } from './command.ts';
import { provideDataPlane } from './data-plane.ts';

export const node: Command = passOn('node', { program: 'node/main.ts', summary: 'run one storage node (--config FILE)' });
export const bench: Command = passOn('bench', { program: 'node/cli/bench.ts', summary: 'measure and verify an S3 endpoint' });
export const bucket: Command = passOn('bucket', {
  program: 'node/cli/bucket.ts',
  summary: 'show what buckets use, set their quotas',
  needsDataPlane: false,
});
export const user: Command = passOn('user', {
  program: 'node/cli/user.ts',
  summary: 'show, make and remove users with their keys and policies',
  needsDataPlane: false,
});
export const key: Command = passOn('key', {
  program: 'node/cli/key.ts',
  summary: 'show, make, rotate and end the access keys of users',
  needsDataPlane: false,
});
export const policy: Command = passOn('policy', {
  program: 'node/cli/policy.ts',
  summary: 'show and write policies, give them to users, groups and roles',
  needsDataPlane: false,
});
export const drive: Command = passOn('drive', {
  program: 'node/cli/drive.ts',
  summary: 'say whose a disk is, repair, wipe, inspect or verify a drive',
});

export const serve: Command = passOn('serve', {
  program: 'node/cli/serve.ts',
  summary: 'serve a folder of this machine as an S3 bucket',
});

export const fabric: Command = passOn('fabric', {
  program: 'node/cli/fabric.ts',
  summary: 'say whether RDMA works here, or what keeps it from that',
});

function passOn(name: string, target: { readonly program: string; readonly summary: string; readonly needsDataPlane?: false }): Command {
  return {
    name,
    summary: target.summary,
    help: '',
    passesHelp: true,
    run: async (args) => {
      if (target.needsDataPlane !== false && !args.includes('--help') && !args.includes('-h')) await provideDataPlane();
      return runProgram(path.join(applicationRoot, programFile(target.program)), args);
    },
  };
}

/** Runs a program in the foreground, passes signals to it, and returns its exit code. */
function runProgram(program: string, args: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [program, ...args], { stdio: 'inherit' });
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal));
    child.once('error', reject);
    child.once('exit', (code, signal) => resolve(code ?? (signal === null ? 1 : 128)));
  });
}
