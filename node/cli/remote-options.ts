/** The command line of `openlake remote`. */

import { parseArgs } from 'node:util';
import { type Link, type LinkOption, LinkOptionError, type LinkOptions, readLinkOptions, readMode } from '../text/link-options.ts';
import { durationOption } from '../text/option-values.ts';
import { ENDPOINT_OPTIONS, oneName, requireBucketName } from './endpoint-command.ts';
import { UsageError } from './run-command.ts';
import { type S3Access, s3Access } from './s3-request.ts';

export const REMOTE_HELP = `Usage: openlake remote link BUCKET --to REMOTE/REMOTE-BUCKET[/PREFIX] --mode Backup|ReadOnly|WriteBack [OPTIONS]
       openlake remote status [BUCKET]
       openlake remote flush|warm|sync|evict BUCKET[/PREFIX]
       openlake remote verify BUCKET[/PREFIX] [--repair [--force]] [--download]
       openlake remote unlink BUCKET [--force]

Links a bucket to a prefix in another S3 service, which the administrator has declared as a remote.

  link     link a bucket, and create it if it is missing. On a linked bucket, change the given options and keep the others
  status   show the state of one link or all links
  flush    wait until all earlier writes to the bucket have reached the remote, whatever their prefix
  warm     download the objects that are only at the remote
  sync     import the remote's listing now
  evict    free the space of objects that the remote has, except pinned ones
  verify   compare the bucket with the remote, and name the differences. Fails if the remote lacks an object or has another
  unlink   remove the link. The remote keeps its objects

  --to TARGET          link: the name of the remote, its bucket, and optionally a prefix
  --mode MODE          link: Backup uploads every write, ReadOnly fetches objects when they are read, WriteBack does both
  --max-size SIZE      link: evict the least recently read objects above this size: 500GB, 1TiB, or none (default)
  --max-pending SIZE   link: refuse writes while this much awaits its upload, or none (default)
  --deletes RULE       link: whether Backup deletes at the remote too: Keep (default) or Mirror
  --sync-interval TIME link: how often to import the remote's listing: 10m, 1h (default), or none
  --upload-last SUFFIX link: upload keys with this suffix after the others; repeatable, '' for none
                       (default: .metadata, _SUCCESS, .index.json, /config.json)
  --pin PREFIX         link: never evict keys with this prefix; repeatable, '' for none (default)
  --guard OBJECTS      link: which local copies are defended against losses at the remote: Uploads (default) or All.
                       Other copies follow the remote. With All, only sync --force follows a loss or an expiration
  --eviction POLICY    link: LeastRecentlyUsed (default), or KeepCached: a full bucket serves misses without storing them
  --proof METHOD       link: how a guarded object is checked before its eviction: by the remote's Checksum, if it states
                       one (default), or always by a Download
  --remote-expiration [PREFIX=]TIME
                       link: the remote deletes objects at this age, which is then no loss: 30d, logs/=12h; repeatable,
                       '' for none (default). It deletes guarded objects here only in the mode for which it was added
  --no-wait            link: do not wait for the first import
  --timeout TIME       flush, verify: fail after this time: 90s, 10m (default: no limit)
  --repair             verify: upload the guarded objects again that the remote lacks, has damaged or has rolled back, and wait
  --download           verify: also download the objects that have local data, and compare their bytes
  --force              link: let the bucket's objects replace newer ones at the remote, and accept a changed endpoint
                       sync: complete a held import, and confirm the remote expiration for which it was held
                       verify --repair: also replace objects that another writer has changed at the remote
                       unlink: leave pending writes in the bucket only, and drop the keys whose data is only at the remote`;

const FLAGS: Readonly<Record<LinkOption, string>> = {
  remote: 'the remote of --to',
  bucket: 'the bucket of --to',
  prefix: 'the prefix of --to',
  mode: '--mode',
  deletes: '--deletes',
  maxBytes: '--max-size',
  maxPendingBytes: '--max-pending',
  syncInterval: '--sync-interval',
  uploadLast: '--upload-last',
  pins: '--pin',
  guard: '--guard',
  eviction: '--eviction',
  proof: '--proof',
  remoteExpirations: '--remote-expiration',
};
const COMMANDS = ['link', 'status', 'flush', 'warm', 'sync', 'evict', 'verify', 'unlink'] as const;
type Command = (typeof COMMANDS)[number];
const SWITCH = { type: 'boolean' } as const;
const TEXT = { type: 'string' } as const;
const LIST = { type: 'string', multiple: true } as const;
const OF_LINK = { to: TEXT, mode: TEXT, deletes: TEXT, 'max-size': TEXT, 'max-pending': TEXT, 'sync-interval': TEXT } as const;
const OF_COPIES = { pin: LIST, guard: TEXT, eviction: TEXT, proof: TEXT } as const;
const OWN_OPTIONS = {
  link: { ...OF_LINK, ...OF_COPIES, 'upload-last': LIST, 'remote-expiration': LIST, 'no-wait': SWITCH, force: SWITCH },
  flush: { timeout: TEXT },
  sync: { force: SWITCH },
  verify: { timeout: TEXT, repair: SWITCH, download: SWITCH, force: SWITCH },
  unlink: { force: SWITCH },
} as const;

export type Invocation = {
  readonly access: S3Access;
  readonly command: Command;
  /** Only `status` can do without. */
  readonly bucket: string | undefined;
  readonly prefix: string;
  /** Only those that were given. */
  readonly options: LinkOptions;
  readonly waits: boolean;
  /** 0: no limit. */
  readonly timeoutMs: number;
  readonly isForced: boolean;
  readonly repairs: boolean;
  readonly downloads: boolean;
  readonly json: boolean;
};

function withFlagNames<Result>(read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof LinkOptionError)) throw error;
    throw new UsageError(`${FLAGS[error.option]} is ${error.value === '' ? 'missing' : `'${error.value}'`}: expected ${error.expected}`);
  }
}

/** Throws UsageError. */
export function checkLinkOptions(options: LinkOptions): Link {
  if (options.remote === undefined) throw new UsageError('the bucket is not linked yet: expected --to REMOTE/REMOTE-BUCKET[/PREFIX]');
  return withFlagNames(() => readLinkOptions(options));
}

function parseTarget(text: string): LinkOptions {
  const [, remote, bucket, prefix = ''] = /^([^/:]+)[/:]([^/]+)(?:\/(.*))?$/s.exec(text) ?? [];
  if (remote !== undefined) return { remote, bucket, prefix };
  throw new Error(`--to is '${text}': expected REMOTE/REMOTE-BUCKET[/PREFIX], where REMOTE is the name of a declared remote`);
}

export function parseRemoteArguments(words: readonly string[]): Invocation {
  const all = { ...OWN_OPTIONS.link, ...OWN_OPTIONS.verify, ...ENDPOINT_OPTIONS };
  const { values, positionals } = parseArgs({ args: [...words], allowPositionals: true, options: all });
  const [word, ...rest] = positionals;
  const command = COMMANDS.find((known) => known === word);
  if (command === undefined)
    throw new Error(`the command is ${word === undefined ? 'missing' : `'${word}'`}: expected ${COMMANDS.join(', ')}`);
  for (const option of Object.keys(values)) {
    const owners = Object.entries(OWN_OPTIONS).flatMap(([owner, own]) => (option in own ? [owner] : []));
    if (owners.length > 0 && !owners.includes(command)) throw new Error(`--${option} applies only to ${owners.join(', ')}`);
  }
  if (command === 'verify' && values.force === true && values.repair !== true) throw new Error('verify --force requires --repair');
  const place = oneName('bucket', rest)?.replace(/^s3:\/\//i, '');
  const [bucket, ...folders] = place?.split('/') ?? [];
  const prefix = folders.join('/');
  if (bucket !== undefined) requireBucketName(bucket);
  else if (command !== 'status') throw new Error(`${command} requires a bucket name`);
  if (prefix !== '' && (command === 'link' || command === 'unlink'))
    throw new Error(`the bucket is '${place}': expected no prefix, because a link covers the whole bucket`);
  const options: LinkOptions = {
    ...(values.to !== undefined && parseTarget(values.to)),
    mode: values.mode === undefined ? undefined : withFlagNames(() => readMode(values.mode)),
    deletes: values.deletes,
    maxBytes: values['max-size'],
    maxPendingBytes: values['max-pending'],
    syncInterval: values['sync-interval'],
    uploadLast: values['upload-last'],
    pins: values.pin,
    guard: values.guard,
    eviction: values.eviction,
    proof: values.proof,
    remoteExpirations: values['remote-expiration'],
  };
  return {
    access: s3Access(process.env, values),
    command,
    bucket,
    prefix,
    options: Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)),
    waits: values['no-wait'] !== true,
    // Timers take 31 bits, which are 24 days.
    timeoutMs: Math.min(durationOption('--timeout', values.timeout?.replace(/^[\d.]+$/, '$&s') ?? '0'), 2 ** 31 - 1),
    isForced: values.force === true,
    repairs: values.repair === true,
    downloads: values.download === true,
    json: values.json,
  };
}
