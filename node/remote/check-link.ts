/** Whether a bucket may be linked to a prefix of a remote. Checked when it is linked, and again whenever a node uses the link. Pure. */
import { type LinkMode, REMOTE_BUCKET, type RemoteConfig } from '../config/remotes.ts';
import { LINK_MODES } from '../text/link-options.ts';

export type LinkTarget = { readonly remote: string; readonly bucket: string; readonly prefix: string; readonly mode: LinkMode };

export type Linker = {
  /** The Kubernetes namespace of the local bucket. */
  readonly namespace: string | undefined;
  /** Whether the root user asks. True for a link that exists. */
  readonly isRoot: boolean;
};

/** `code` is that of the S3 error. */
export type LinkCheck =
  | { readonly kind: 'ok'; readonly remote: RemoteConfig }
  | { readonly kind: 'refused'; readonly code: 'InvalidArgument' | 'AccessDenied'; readonly message: string };

/** Leaves room for keys, which have at most 1024 bytes with the prefix. */
const MAX_PREFIX_BYTES = 512;

/** The prefix as links store it: empty, or with a slash at its end. */
export function asFolder(prefix: string): string {
  return prefix === '' || prefix.endsWith('/') ? prefix : `${prefix}/`;
}

/**
 * A bucket of a namespace needs an `allow` rule for any caller. Only the root user links other buckets. No IAM user or role does, not even
 * with `s3:*`: a link lends the remote's credentials, and policies that were written for local buckets must not grant those.
 */
export function checkLink(remotes: readonly RemoteConfig[], target: LinkTarget, { namespace, isRoot }: Linker): LinkCheck {
  if (namespace === undefined && !isRoot) {
    return { kind: 'refused', code: 'AccessDenied', message: 'Only the root user can link a bucket that belongs to no namespace' };
  }
  const remote = remotes.find(({ name }) => name === target.remote);
  if (remote === undefined) {
    const declared = remotes.length === 0 ? 'the cluster has no remotes' : `expected one of ${remotes.map(({ name }) => name).join(', ')}`;
    return {
      kind: 'refused',
      code: 'InvalidArgument',
      message: `The remote ${JSON.stringify(target.remote)} is not declared: ${declared}`,
    };
  }
  const problem = targetProblem(target);
  if (problem !== undefined) return { kind: 'refused', code: 'InvalidArgument', message: problem };
  if (namespace === undefined) return { kind: 'ok', remote };
  const rules = (remote.allow ?? [])
    .filter((rule) => rule.namespace === namespace)
    .map(({ bucket, prefix = '', modes = LINK_MODES }) => ({ folder: `${bucket}/${asFolder(prefix)}`, modes }));
  const wanted = `${target.bucket}/${target.prefix}`;
  if (rules.some(({ folder, modes }) => wanted.startsWith(folder) && modes.includes(target.mode))) return { kind: 'ok', remote };
  const allowed = rules.slice(0, 10).map(({ folder, modes }) => `${folder} (${modes.join(', ')})`);
  const message =
    `The remote ${remote.name} does not allow the namespace ${namespace} to link ${wanted} as ${target.mode}: ` +
    (allowed.length === 0 ? 'it has no allow rule for this namespace' : `it allows ${allowed.join(', ')}`);
  return { kind: 'refused', code: 'AccessDenied', message };
}

function targetProblem({ bucket, prefix }: LinkTarget): string | undefined {
  if (!new RegExp(REMOTE_BUCKET.pattern).test(bucket)) {
    return `The remote bucket ${JSON.stringify(bucket)} is not valid: expected ${REMOTE_BUCKET.expected}`;
  }
  const invalid = (expected: string): string => `The prefix ${JSON.stringify(prefix)} is not valid: expected ${expected}`;
  // A server or proxy that resolves these segments would leave the allowed folder.
  if (prefix.split(/[/\\]/).some((segment) => segment === '.' || segment === '..')) return invalid('no segment "." or ".."');
  if (Buffer.byteLength(prefix) > MAX_PREFIX_BYTES) return invalid(`at most ${MAX_PREFIX_BYTES} bytes`);
  if (/\p{Cc}/u.test(prefix)) return invalid('no control characters');
  return prefix === asFolder(prefix) ? undefined : invalid('a slash at its end');
}
