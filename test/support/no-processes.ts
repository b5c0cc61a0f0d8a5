/** Loaded before each unit test: refuses processes, threads and the data plane, so that all unit tests together take seconds. */
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import threads from 'node:worker_threads';

const refuse = (): never => {
  throw new Error(
    'A unit test starts no process and no thread, and does not load the data plane: call the file NAME.process.test.ts (docs/internals/tests.md, "Where to add a test").',
  );
};

const { exec, execFile, execFileSync, execSync, fork, spawn, spawnSync } = childProcess;
const starts = Object.keys({ exec, execFile, execFileSync, execSync, fork, spawn, spawnSync });
Object.assign(childProcess, Object.fromEntries(starts.map((name) => [name, refuse])));
Object.assign(threads, { Worker: refuse });
Object.assign(process, { dlopen: refuse });
syncBuiltinESMExports();
