/** The C programs that play RDMA clients: how they are compiled, and what their memory holds. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import path from 'node:path';

/** Returns the program, which is in `folder` and named after its source. */
export function compile(folder: string, source: string, libraries: readonly string[]): string {
  const program = path.join(folder, path.parse(source).name);
  const built = spawnSync('cc', ['-std=gnu23', '-O1', '-Wall', '-o', program, source, ...libraries.map((name) => `-l${name}`)], {
    encoding: 'utf8',
  });
  assert.equal(built.status, 0, built.stderr);
  return program;
}

/** What is in their memory at first. */
export function patternByte(index: number): number {
  return (index * 31 + Math.floor(index / 251)) % 256;
}
