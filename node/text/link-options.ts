/** The options of a bucket's link to a remote: their forms, defaults and limits, for the S3 API, the command and the operator. Pure. */
import { readDuration } from './duration.ts';
import { readWholeNumber } from './number.ts';
import { readSize } from './size.ts';

export const LINK_MODES = ['Backup', 'ReadOnly', 'WriteBack'] as const;
type Mode = (typeof LINK_MODES)[number];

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
};

type Scalar = 'remote' | 'bucket' | 'prefix' | 'mode' | 'deletes' | 'maxBytes' | 'maxPendingBytes' | 'syncInterval';
/** As users write them. An undefined option has its default. */
export type LinkOptions = { readonly [Name in Scalar]?: string | number | undefined } & {
  readonly [Name in 'uploadLast' | 'pins']?: readonly string[] | undefined;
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
/** The default of release 0.3.0, which its links keep. */
export const FORMER_UPLOAD_LAST: readonly string[] = ['.metadata', '_SUCCESS'];
const DEFAULT_SYNC_INTERVAL_SECONDS = 3600;
const MAX_SYNC_INTERVAL_SECONDS = 365 * 86_400;
/** The link is part of the bucket's record, which every node caches. */
const [MAX_LIST_LENGTH, MAX_TEXT_BYTES] = [32, 512];
const OPTIONS_OUTSIDE: Readonly<Record<Mode, readonly LinkOption[]>> = {
  Backup: ['maxBytes', 'syncInterval', 'pins'],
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
  };
}

/** The options that give this link, without those that do not apply to its mode. */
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
  };
}

const isNone = (text: string): boolean => /^(?:0|none|never|unlimited)$/i.test(text.trim());

/** In any case, and also as read-only or write_back. */
function readChoice<Choice extends string>(option: Scalar, value: LinkOptions[Scalar], choices: readonly Choice[]): Choice {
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

/** An empty entry would match every key, so it stands for an empty list. */
function readList(option: LinkOption, typed: readonly string[]): readonly string[] {
  const list = [...new Set(typed)].filter((entry) => entry !== '');
  if (list.length > MAX_LIST_LENGTH) refuse(option, `${list.length} entries`, `at most ${MAX_LIST_LENGTH}`);
  const invalid = list.find((entry) => new TextEncoder().encode(entry).length > MAX_TEXT_BYTES || /\p{Cc}/u.test(entry));
  return invalid === undefined ? list : refuse(option, invalid, `at most ${MAX_TEXT_BYTES} bytes without control characters`);
}
