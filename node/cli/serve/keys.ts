/**
 * The credentials of `openlake serve`: those in the environment, or a key pair that is generated once and stored.
 *
 *     $XDG_CONFIG_HOME/openlake/.openlake-keys.json    {"accessKey": "...", "secretKey": "..."}, readable by the owner alone
 *
 * Names that begin with `.openlake` are never served, so the file stays hidden if the user serves their home directory.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { makeAccessKeys } from '../../names/access-keys.ts';
import { messageOf } from '../../text/message-of.ts';
import { readTextFile } from '../../text/text-file.ts';
import { type Environment } from '../aws-environment.ts';

export type Keys = { readonly accessKey: string; readonly secretKey: string };

/** Throws an Error that names what is wrong. */
export function findKeys(environment: Environment): Keys {
  const [accessKey, secretKey] = [environment['AWS_ACCESS_KEY_ID'], environment['AWS_SECRET_ACCESS_KEY']];
  if (accessKey && secretKey) return { accessKey, secretKey };
  if (accessKey || secretKey)
    throw new Error(
      `${accessKey ? 'AWS_SECRET_ACCESS_KEY' : 'AWS_ACCESS_KEY_ID'} is missing: expected both keys in the environment, or none`,
    );
  const folder = join(environment['XDG_CONFIG_HOME'] || join(homedir(), '.config'), 'openlake');
  const file = join(folder, '.openlake-keys.json');
  const fresh = makeAccessKeys();
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    // Fails if the file exists, from an earlier start or a concurrent one.
    writeFileSync(file, `${JSON.stringify(fresh)}\n`, { mode: 0o600, flag: 'wx' });
    return fresh;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST')
      throw new Error(`Cannot store credentials in ${folder}: ${messageOf(error)}. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`, {
        cause: error,
      });
  }
  return readKeys(file);
}

function readKeys(file: string): Keys {
  try {
    const { accessKey, secretKey } = JSON.parse(readTextFile(file)) as Partial<Keys>;
    if (typeof accessKey === 'string' && accessKey !== '' && typeof secretKey === 'string' && secretKey !== '')
      return { accessKey, secretKey };
  } catch {
    // The message below applies in every case, and must not reveal the file's content.
  }
  throw new Error(`${file} contains no credentials: delete it to generate new ones`);
}
