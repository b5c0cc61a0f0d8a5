/**
 * A node's configuration as files: its own part, and the part that all nodes of a cluster share.
 *
 * Members and layout are the same on every node and grow with the cluster, so repeating them in each node's file grows quadratically: 128
 * nodes with 16 drives each would take 10 MB, ten times the limit of a Kubernetes Secret. So a file may contain
 *
 *     include = "_cluster.toml"
 *
 * before its first table; the file of that name in the same folder is then appended to it. The later keys are in a third
 * file (later-keys.ts).
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { readTextFile } from '../text/text-file.ts';
import { LATER_FILE } from './later-keys.ts';
import { appendFile, appendLaterKeys, MAX_CONFIG_BYTES, parseToml } from './toml.ts';

/** Of the shared part; no node can have this name. */
export const SHARED_FILE = '_cluster.toml';

/** The line that asks for the shared part. */
export const INCLUDE_SHARED: string = `include = "${SHARED_FILE}"\n`;

/** A file of the same folder. */
const INCLUDED_NAME = /^[A-Za-z0-9_][-._A-Za-z0-9]*$/;

/** The text of a configuration file with what it includes. Throws what reading throws. */
export function readConfigText(file: string): string {
  const own = readPart(file);
  // A running node polls every second, so avoid parsing where possible.
  const name = own.includes('include') ? includedFile(own) : undefined;
  if (name === undefined) return own;
  const lines = own.split('\n');
  // Finds the line by parsing it alone, whatever its spelling. It is blanked, so that the other lines keep their numbers.
  const at = lines.findIndex((line) => line.includes('include') && includedFile(line) === name);
  if (at < 0) return own;
  const folder = path.dirname(file);
  const text = appendFile(lines.with(at, '').join('\n'), { name, text: readPart(path.join(folder, name)) });
  const later = path.join(folder, LATER_FILE);
  return name === SHARED_FILE && existsSync(later) ? appendLaterKeys(text, readPart(later)) : text;
}

/** Both rendered parts as one text, which is the input of the configuration hash. */
export function joinParts(own: string, shared: string): string {
  return `${own.replace(INCLUDE_SHARED, '')}\n${shared}`;
}

function readPart(file: string): string {
  // A running node reads it again and again.
  return readTextFile(file, { maximumBytes: MAX_CONFIG_BYTES, onlyFiles: true, parse: parseToml });
}

function includedFile(text: string): string | undefined {
  const parsed = parseToml(text);
  const name = parsed.kind === 'ok' ? parsed.document['include'] : undefined;
  return typeof name === 'string' && INCLUDED_NAME.test(name) ? name : undefined;
}
