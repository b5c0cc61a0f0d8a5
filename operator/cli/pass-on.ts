/**
 * The commands that delegate to programs of the storage node: `serve`, `node`, `bench`, `bucket`, `remote`, `user`, `role`, `key`,
 * `policy`, `drive`, `recover`, `write-off`, `rebalance`, `fabric`.
 */
import { spawn } from 'node:child_process';
import path from 'node:path';
import { applicationRoot, programFile } from '../../node/runtime/installation.ts';
import type { Command } from './command.ts';
import { provideDataPlane } from './data-plane.ts';

export const node: Command = passOn('node', { program: 'node/main.ts', summary: 'run one storage node (--config FILE)' });
export const benchProgram: Command = passOn('bench', {
  program: 'node/cli/bench.ts',
  summary: 'benchmark a cluster, an S3 endpoint or a drive',
});
export const bucket: Command = passOn('bucket', {
  program: 'node/cli/bucket.ts',
  summary: 'show bucket usage; set quotas, rate limits and ETag algorithms; create cache buckets',
  needsDataPlane: false,
});
export const remote: Command = passOn('remote', {
  program: 'node/cli/remote.ts',
  summary: 'link a bucket to another S3 service; flush, warm and evict',
  needsDataPlane: false,
});
export const user: Command = passOn('user', {
  program: 'node/cli/user.ts',
  summary: 'manage IAM users',
  needsDataPlane: false,
});
export const role: Command = passOn('role', {
  program: 'node/cli/role.ts',
  summary: 'list IAM roles and set their rate limits',
  needsDataPlane: false,
});
export const key: Command = passOn('key', {
  program: 'node/cli/key.ts',
  summary: 'manage and rotate access keys',
  needsDataPlane: false,
});
export const policy: Command = passOn('policy', {
  program: 'node/cli/policy.ts',
  summary: 'manage IAM policies and attach them to users, groups and roles',
  needsDataPlane: false,
});
export const drive: Command = passOn('drive', {
  program: 'node/cli/drive.ts',
  summary: 'identify, inspect, verify, repair or wipe a drive',
});

export const recover: Command = passOn('recover', {
  program: 'node/cli/recover.ts',
  summary: "read a cluster's layout from its drives",
});

export const writeOff: Command = passOn('write-off', {
  program: 'node/cli/write-off.ts',
  summary: 'list the objects of a lost erasure set, and print its write-off',
  needsDataPlane: false,
});

export const rebalance: Command = passOn('rebalance', {
  program: 'node/cli/rebalance.ts',
  summary: 'plan and follow a change of pools on hosts',
  needsDataPlane: false,
});

/** For `openlake status --config`. */
export const hostStatus: Command = passOn('status', { program: 'node/cli/status.ts', summary: '', needsDataPlane: false });

export const serve: Command = passOn('serve', {
  program: 'node/cli/serve.ts',
  summary: 'serve a local directory as an S3 bucket',
});

export const fabric: Command = passOn('fabric', {
  program: 'node/cli/fabric.ts',
  summary: 'diagnose RDMA support on this host',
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
    const env = { ...process.env, OPENLAKE_COMMAND_PID: String(process.pid) };
    const child = spawn(process.execPath, [program, ...args], { stdio: 'inherit', env });
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal));
    child.once('error', reject);
    child.once('exit', (code, signal) => resolve(code ?? (signal === null ? 1 : 128)));
  });
}
