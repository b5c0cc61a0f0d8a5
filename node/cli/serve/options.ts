/** Parses and validates the arguments of `openlake serve`. */

import { realpathSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename } from 'node:path';
import { parseArgs } from 'node:util';
import { bucketNameProblem } from '../../names/bucket-name.ts';
import { messageOf } from '../../text/message-of.ts';
import { readWholeNumber } from '../../text/number.ts';

export const SERVE_HELP = `Usage: openlake serve DIR [--port PORT] [--address ADDRESS] [--bucket NAME] [--read-only]

Serves a local directory as an S3 bucket until Ctrl-C. Every file is an object, and every object is a plain file.
It needs neither a cluster nor root.

  --port PORT        the port (default: 9000); 0 picks a free one
  --address ADDRESS  the IP address to listen on (default: 127.0.0.1, reachable only from this host)
  --bucket NAME      the bucket name (default: the name of the directory)
  --read-only        reject all writes
  --help             show this help

Credentials are read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. If these are not set, a key pair is generated at
the first start, stored in ~/.config/openlake, and used for all directories.`;

export type ServeOptions = {
  /** Absolute, without symbolic links. */
  readonly folder: string;
  readonly bucket: string;
  readonly address: string;
  /** 0: any. */
  readonly port: number;
  readonly readOnly: boolean;
};

const DEFAULT_PORT = 9000;

/** Throws an Error that names what is wrong. */
export function readServeOptions(words: readonly string[]): ServeOptions {
  const { values, positionals } = parseArgs({
    args: [...words],
    options: {
      port: { type: 'string' },
      address: { type: 'string', default: '127.0.0.1' },
      bucket: { type: 'string' },
      'read-only': { type: 'boolean', default: false },
    },
    allowPositionals: true,
  });
  const [folder, ...more] = positionals;
  if (folder === undefined || more.length > 0) throw new Error(`${positionals.length} folders (${positionals.join(' ')}): expected one`);
  const path = findFolder(folder);
  const { address } = values;
  if (isIP(address) === 0) throw new Error(`--address ${address}: expected an IP address`);
  const port = values.port === undefined ? DEFAULT_PORT : readWholeNumber(values.port);
  if (port === undefined || port > 65535) throw new Error(`--port ${values.port}: expected a number up to 65535`);
  const bucket = values.bucket ?? bucketOf(path);
  const problem = bucketNameProblem(bucket);
  if (problem !== undefined) throw new Error(`--bucket ${bucket}: ${problem}`);
  return { folder: path, bucket, address, port, readOnly: values['read-only'] };
}

function findFolder(folder: string): string {
  try {
    const path = realpathSync(folder);
    if (statSync(path).isDirectory()) return path;
  } catch (error) {
    throw new Error(`${folder} can't be served: ${messageOf(error)}`, { cause: error });
  }
  throw new Error(`${folder} can't be served: it is a file, expected a folder`);
}

/** A valid bucket name derived from the folder's name. */
export function bucketOf(folder: string): string {
  const name = basename(folder)
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replace(/^-+|-+$/g, '');
  return bucketNameProblem(name) === undefined ? name : 'folder';
}
