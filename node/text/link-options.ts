/** The options of a bucket's link to a remote: their forms, defaults and limits, for the S3 API, the command and the operator. Pure. */
import { readDuration } from './duration.ts';
import { readWholeNumber } from './number.ts';
import { readSize } from './size.ts';

export const LINK_MODES = ['Backup', 'ReadOnly', 'WriteBack'] as const;
type Mode = (typeof LINK_MODES)[number];
export const GUARDS = ['Uploads', 'All'] as const;
export const EVICTIONS = ['LeastRecentlyUsed', 'KeepCached'] as const;
export const PROOFS = ['Checksum', 'Download'] as const;

/** The remote deletes the objects with this prefix once it has had them for this long. */
export type Expiration = { readonly prefix: string; readonly seconds: number };

/** As the data plane stores it. 0 is no limit, or no periodic import. */
export type Link = {
  readonly remote: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly mode: Mode;
  readonly mirrorsDeletes: boolean;
  readonly maxBytes: number;
  readonly maxPendingBytes: number;
  readonly syncIntervalSeconds: number;
  readonly uploadLast: readonly string[];
  readonly pins: readonly string[];
  /** Undefined in a request: the link keeps its stored value. Undefined in a response: the mode is Backup. */
  readonly guardsFetched?: boolean | undefined;
  readonly keepsCached: boolean;
  readonly provesByDownload: boolean;
  readonly remoteExpirations: readonly Expiration[];
};

type ChoiceOption = 'mode' | 'deletes' | 'guard' | 'eviction' | 'proof';
type Scalar = ChoiceOption | 'remote' | 'bucket' | 'prefix' | 'maxBytes' | 'maxPendingBytes' | 'syncInterval';
/** As users write them. An undefined option has its default, except `guard`. */
export type LinkOptions = { readonly [Name in Scalar]?: string | number | undefined } & {
  readonly [Name in 'uploadLast' | 'pins' | 'remoteExpirations']?: readonly string[] | undefined;
};
export type LinkOption = keyof LinkOptions;

/** Each interface has its own names for the options, and words the error. */
export class LinkOptionError extends Error {
  readonly option: LinkOption;
  readonly value: string;
  readonly expected: string;

  constructor(option: LinkOption, value: string, expected: string) {
    super(`${option} is '${value}': expected ${expected}`);
    this.option = option;
    this.value = value;
    this.expected = expected;
  }
}

/** The slash excludes generation_config.json and the like: a model loads without them, so they must precede its config.json. */
const DEFAULT_UPLOAD_LAST = ['.metadata', '_SUCCESS', '.index.json', '/config.json'];
/** The default in the links that release 0.3.0 stored, which they keep. */
export const FORMER_UPLOAD_LAST: readonly string[] = ['.metadata', '_SUCCESS'];
const DEFAULT_SYNC_INTERVAL_SECONDS = 3600;
const MAX_SYNC_INTERVAL_SECONDS = 365 * 86_400;
export const MAX_EXPIRATION_DAYS = 36_500;
/** The link is part of the bucket's record, which every node caches. */
const [MAX_LIST_LENGTH, MAX_TEXT_BYTES] = [32, 512];
const OPTIONS_OUTSIDE: Readonly<Record<Mode, readonly LinkOption[]>> = {
  Backup: ['maxBytes', 'syncInterval', 'pins', 'guard', 'eviction', 'proof'],
  ReadOnly: ['deletes', 'maxPendingBytes', 'uploadLast'],
  WriteBack: [],
};

export const uploads = ({ mode }: Pick<Link, 'mode'>): boolean => mode !== 'ReadOnly';
export const imports = ({ mode }: Pick<Link, 'mode'>): boolean => mode !== 'Backup';

/** `REMOTE/BUCKET/PREFIX`. */
export const targetOf = ({ remote, bucket, prefix }: Link): string => `${remote}/${bucket}/${prefix}`;

function refuse(option: LinkOption, value: LinkOptions[LinkOption], expected: string): never {
  throw new LinkOptionError(option, String(value ?? ''), expected);
}

export const readMode = (typed: LinkOptions['mode']): Mode => readChoice('mode', typed, LINK_MODES);

/** Throws LinkOptionError. The nodes check the target (node/remote/check-link.ts). */
export function readLinkOptions(options: LinkOptions): Link {
  const mode = readMode(options.mode);
  const misfit = OPTIONS_OUTSIDE[mode].find((option) => String(options[option] ?? '') !== '');
  if (misfit !== undefined) refuse(misfit, options[misfit], `no value, because the option does not apply to the mode ${mode}`);
  const deletes = readChoice('deletes', options.deletes ?? (mode === 'WriteBack' ? 'Mirror' : 'Keep'), ['Keep', 'Mirror']);
  if (mode === 'WriteBack' && deletes === 'Keep') refuse('deletes', options.deletes, 'Mirror, because the mode is WriteBack');
  const [remote, bucket] = [String(options.remote ?? '').trim(), String(options.bucket ?? '').trim()];
  if (remote === '') refuse('remote', remote, 'the name of a remote');
  if (bucket === '') refuse('bucket', bucket, 'the name of a bucket at the remote');
  const folder = String(options.prefix ?? '').replace(/^\/+|\/+$/g, '');
  return {
    remote,
    bucket,
    prefix: folder === '' ? '' : `${folder}/`,
    mode,
    mirrorsDeletes: deletes === 'Mirror',
    maxBytes: readLimit('maxBytes', options.maxBytes),
    maxPendingBytes: readLimit('maxPendingBytes', options.maxPendingBytes),
    syncIntervalSeconds: imports({ mode }) ? readInterval(String(options.syncInterval ?? DEFAULT_SYNC_INTERVAL_SECONDS)) : 0,
    uploadLast: uploads({ mode }) ? readList('uploadLast', options.uploadLast ?? DEFAULT_UPLOAD_LAST) : [],
    pins: readList('pins', options.pins ?? []),
    guardsFetched: options.guard === undefined ? undefined : readChoice('guard', options.guard, GUARDS) === 'All',
    keepsCached: readChoice('eviction', options.eviction ?? 'LeastRecentlyUsed', EVICTIONS) === 'KeepCached',
    provesByDownload: readChoice('proof', options.proof ?? 'Checksum', PROOFS) === 'Download',
    remoteExpirations: readExpirations(options.remoteExpirations ?? []),
  };
}

/** What a request for `link` makes of `stored`. */
export function withStoredGuard(link: Link, stored: Link | undefined): Link {
  return { ...link, guardsFetched: link.guardsFetched ?? stored?.guardsFetched };
}

/** The options that give this link, without those that do not apply to its mode, and without `eviction` and `proof` at their defaults. */
export function optionsOf(link: Link): LinkOptions {
  const { remote, bucket, prefix, mode, maxBytes, maxPendingBytes, syncIntervalSeconds, uploadLast, pins } = link;
  return {
    remote,
    bucket,
    prefix,
    mode,
    ...(mode === 'Backup' && { deletes: link.mirrorsDeletes ? 'Mirror' : 'Keep' }),
    ...(uploads(link) && { maxPendingBytes: maxPendingBytes || undefined, uploadLast }),
    ...(imports(link) && { maxBytes: maxBytes || undefined, syncInterval: syncIntervalSeconds, pins }),
    ...(imports(link) && {
      guard: link.guardsFetched === undefined ? undefined : GUARDS[link.guardsFetched ? 1 : 0],
      eviction: link.keepsCached ? 'KeepCached' : undefined,
      proof: link.provesByDownload ? 'Download' : undefined,
    }),
    remoteExpirations: link.remoteExpirations.map(formatExpiration),
  };
}

/** `DURATION` or `PREFIX=DURATION`. Unlike `formatDuration`, it never rounds. */
export function formatExpiration({ prefix, seconds }: Expiration): string {
  const [unit, length] = Object.entries({ d: 86_400, h: 3600, m: 60 }).find(([, size]) => seconds % size === 0) ?? ['s', 1];
  return `${prefix === '' ? '' : `${prefix}=`}${seconds / length}${unit}`;
}

const isNone = (text: string): boolean => /^(?:0|none|never|unlimited)$/i.test(text.trim());

/** In any case, and also as read-only or write_back. */
function readChoice<Choice extends string>(option: ChoiceOption, value: LinkOptions[Scalar], choices: readonly Choice[]): Choice {
  const typed = String(value).replace(/[-_\s]/g, '');
  const expected = `${choices.slice(0, -1).join(', ')} or ${choices.at(-1)}`;
  return choices.find((choice) => choice.toLowerCase() === typed.toLowerCase()) ?? refuse(option, value, expected);
}

function readLimit(option: Scalar, value: LinkOptions[Scalar] = 0): number {
  const bytes = isNone(String(value)) ? 0 : (readSize(value) ?? -1);
  return bytes === 0 || bytes >= 1024 ** 2 ? bytes : refuse(option, value, 'a size of at least 1MiB, such as 500GB or 2TiB, or none');
}

function readInterval(typed: string): number {
  const seconds = isNone(typed) ? 0 : (readWholeNumber(typed) ?? (readDuration(typed) ?? -1) / 1000);
  if (Number.isInteger(seconds) && seconds >= 0 && seconds <= MAX_SYNC_INTERVAL_SECONDS) return seconds;
  return refuse('syncInterval', typed, 'whole seconds up to 365d, such as 1h or 3600, or none');
}

function readExpirations(typed: readonly string[]): readonly Expiration[] {
  const expirations = typed.filter((entry) => entry !== '').map(readExpiration);
  const distinct = [...new Map(expirations.map((expiration) => [formatExpiration(expiration), expiration])).values()];
  if (distinct.length > MAX_LIST_LENGTH) refuse('remoteExpirations', `${distinct.length} entries`, `at most ${MAX_LIST_LENGTH}`);
  return distinct;
}

function readExpiration(typed: string): Expiration {
  // A prefix can contain the sign too, as in year=2026/.
  const at = typed.lastIndexOf('=');
  const [prefix, seconds] = [typed.slice(0, Math.max(at, 0)), (readDuration(typed.slice(at + 1)) ?? 0) / 1000];
  if (!isValidText(prefix)) refuse('remoteExpirations', typed, `a prefix of ${TEXT_FORM}`);
  if (Number.isInteger(seconds) && seconds > 0 && seconds <= MAX_EXPIRATION_DAYS * 86_400) return { prefix, seconds };
  return refuse('remoteExpirations', typed, `[PREFIX=]DURATION with a unit, from 1s to ${MAX_EXPIRATION_DAYS}d, such as 30d or logs/=12h`);
}

const TEXT_FORM = `at most ${MAX_TEXT_BYTES} bytes without control characters`;
const isValidText = (text: string): boolean => new TextEncoder().encode(text).length <= MAX_TEXT_BYTES && !/\p{Cc}/u.test(text);

/** An empty entry would match every key, so it stands for an empty list. */
function readList(option: LinkOption, typed: readonly string[]): readonly string[] {
  const list = [...new Set(typed)].filter((entry) => entry !== '');
  if (list.length > MAX_LIST_LENGTH) refuse(option, `${list.length} entries`, `at most ${MAX_LIST_LENGTH}`);
  const invalid = list.find((entry) => !isValidText(entry));
  return invalid === undefined ? list : refuse(option, invalid, TEXT_FORM);
}
