/** The images have the sources that their programs load. Only the release gate builds them, so a missing file would show late. */
import assert from 'node:assert/strict';
import { posix } from 'node:path';
import { test } from 'node:test';
import { readSource } from './sources.ts';

const PROGRAMS = {
  'Dockerfile.operator': ['operator/main.ts'],
  'Dockerfile.node': ['node/main.ts', 'node/cli/openlake.ts', 'node/cli/health.ts'],
};

/** Node erases `import type`, but loads the module of `import { type Name }`. */
function loadedBy(path: string): readonly string[] {
  const text = readSource(path).replaceAll(/^(?:import|export) type [^;]*?from '[^']+';/gm, '');
  const specifiers = [...text.matchAll(/(?:from|import)\s*\(?\s*'(\.[^']+)'/g)].map(([, specifier = '']) => specifier);
  return specifiers.map((specifier) => posix.join(posix.dirname(path), specifier));
}

function loadedFrom(programs: readonly string[]): readonly string[] {
  const loaded = new Set(programs);
  for (const path of loaded) for (const other of loadedBy(path)) loaded.add(other);
  return [...loaded];
}

/** The files and folders that it copies from the repository. */
function copiedBy(dockerfile: string): readonly string[] {
  const instructions = [...readSource(dockerfile).matchAll(/^COPY (?!--from)(.+) \S+$/gm)];
  return instructions.flatMap(([, sources = '']) => sources.split(' '));
}

for (const [dockerfile, programs] of Object.entries(PROGRAMS)) {
  test(`${dockerfile} copies every file that its programs load`, () => {
    const copied = copiedBy(dockerfile);
    const isCopied = (path: string): boolean => copied.some((source) => path === source || path.startsWith(`${source}/`));
    const missing = loadedFrom(programs).filter((path) => !isCopied(path));
    assert.deepEqual(missing, []);
  });
}
