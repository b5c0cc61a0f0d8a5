/** Updates an installed Python package from its sources, while its compiled extension is current. */
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/** @param {string} folder */
const noteIn = (folder) => join(folder, 'extension-inputs.txt');

/** @param {string} name */
const isExtension = (name) => name.endsWith('.so');

/**
 * Call it last, so that an interrupted installation is repeated.
 * @param {string} folder
 * @param {string} inputs everything that the extension was compiled from
 */
export function noteInputs(folder, inputs) {
  writeFileSync(noteIn(folder), inputs);
}

/**
 * @param {string} folder
 * @param {string} inputs
 */
export function isCompiledFrom(folder, inputs) {
  return existsSync(noteIn(folder)) && readFileSync(noteIn(folder), 'utf8') === inputs;
}

/**
 * Replaces everything but the extension, so that a deleted module is gone. An extension that `maturin develop` left among the sources may be
 * older, and is not copied.
 * @param {string} installed
 * @param {string} sources
 */
export function replaceSources(installed, sources) {
  const outdated = readdirSync(installed).filter((name) => !isExtension(name));
  for (const name of outdated) rmSync(join(installed, name), { recursive: true });
  cpSync(sources, installed, { recursive: true, filter: (path) => !isExtension(path) && basename(path) !== '__pycache__' });
}
