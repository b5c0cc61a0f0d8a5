#!/usr/bin/env node
/** Starts the `openlake` command: its TypeScript in a checkout, its JavaScript in an installed package. */
import { existsSync } from 'node:fs';

const source = new URL('./main.ts', import.meta.url);
const compiled = new URL('../../.dist/operator/cli/main.js', import.meta.url);

/** Why this Node can't run the command; undefined if it can. */
function obstacle() {
  if (Number.parseInt(process.versions.node, 10) < 26) return `This is Node ${process.versions.node}: expected 26 or newer`;
  if (existsSync(source) || existsSync(compiled)) return undefined;
  return 'This package lacks its JavaScript: it was packed or installed with --ignore-scripts';
}

const reason = obstacle();
if (reason === undefined) {
  await import(existsSync(source) ? source : compiled);
} else {
  console.error(`openlake: ${reason}.`);
  process.exitCode = 1;
}
