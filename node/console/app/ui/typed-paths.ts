/** Buckets, folders and prefixes as users type or paste them. S3 takes them literally, so a slip would silently name another place. */
import { bucketNameProblem } from '../../../names/bucket-name.ts';
import { keyProblem } from '../objects/keys.ts';

const SCHEME = /^(s3a?:\/\/|arn:aws:s3:::)/i;
/** A URL, an ARN, or a URI that has lost a slash. */
const ADDRESS = /:\/\/|^(s3a?:\/|arn:aws:)/i;

/** `problem` is a sentence. */
export type Typed<Value> =
  (Value & { readonly problem?: undefined }) | (Partial<Record<keyof Value, undefined>> & { readonly problem: string });

/** A terminal acts on control characters even between quotes, and a reader does not see them. */
export function hasInvisible(text: string): boolean {
  return /[\p{C}\p{Zl}\p{Zp}]/u.test(text);
}

/** `BUCKET/PATH`, also as a URI or an ARN. The path is unchanged. */
export function splitLocation(text: string): { readonly bucket: string; readonly path: string } {
  const [bucket = '', ...segments] = text.trimStart().replace(SCHEME, '').replace(/^\/+/, '').split('/');
  return { bucket: bucket.trim(), path: segments.join('/') };
}

function segmentProblem(segment: string): string | undefined {
  if (hasInvisible(segment)) return 'It contains a control character or an invisible one.';
  if (segment === '.' || segment === '..') return `S3 does not resolve "${segment}". Enter the path without it.`;
  if (/^\*+$/.test(segment)) return 'Wildcards are not supported. Enter the path without *.';
  if (segment.includes('${')) return 'Variables are not supported. Enter the path itself.';
  return segment.includes('\\') ? 'Separate folders with /, not with \\.' : undefined;
}

/**
 * A folder with one slash after each name, or empty for the top. Without the last slash, `team` would also be `team-secrets/`.
 * With `bucket`, the text may be a URI in that bucket.
 */
export function readFolder(text: string, bucket?: string): Typed<{ readonly folder: string }> {
  const location = SCHEME.test(text.trim()) ? splitLocation(text) : undefined;
  if (location !== undefined && location.bucket !== bucket) {
    return { problem: bucket === undefined ? 'Expected a name, not a URI.' : `This is not in the bucket ${bucket}.` };
  }
  const path = location?.path ?? text;
  const segments = path.split('/').flatMap((segment) => segment.trim() || []);
  const folder = segments.map((segment) => `${segment}/`).join('');
  if (ADDRESS.test(path) || ADDRESS.test(folder)) return { problem: 'Expected the path of a folder, not an address.' };
  const problem = segments.map(segmentProblem).find((found) => found !== undefined) ?? keyProblem(folder);
  return problem === undefined ? { folder } : { problem };
}

/** A bucket, and optionally a folder in it. */
export function readLocation(text: string): Typed<{ readonly bucket: string; readonly folder: string }> {
  const { bucket, path } = splitLocation(text);
  const rule = bucketNameProblem(bucket);
  if (rule !== undefined) return { problem: `This is not a bucket name: ${rule}.` };
  const { folder, problem } = readFolder(path);
  return problem === undefined ? { bucket, folder } : { problem };
}

/** For a name that is compared literally, such as that of a tag. Nobody sees a space at its edge. */
export function spaceProblem(text: string): string | undefined {
  return text === text.trim() ? undefined : 'It begins or ends with a space.';
}

/** For a prefix that selects what is deleted. It is refused rather than corrected, because a correction would select more. */
export function prefixProblem(prefix: string): string | undefined {
  if (ADDRESS.test(prefix)) return 'Expected the beginning of a key, without the scheme and the bucket.';
  if (/^\/|\/\//.test(prefix)) return 'Expected no slash at the beginning, and no doubled one.';
  if (prefix.includes('*')) return 'Wildcards are not supported. A prefix matches every key that begins with it.';
  const segments = prefix.split('/');
  // The last one is only the beginning of a name, as `.` is of hidden files.
  const whole = /^\.+$/.test(segments.at(-1) ?? '') ? segments.slice(0, -1) : segments;
  return spaceProblem(prefix) ?? whole.map(segmentProblem).find((found) => found !== undefined);
}
