/** Reads a remote's keys, tokens and CAs. Files are read for each use, so that they can be rotated. */
import type { RemoteConfig } from '../config/remotes.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextLossily } from '../text/text-file.ts';

export type Credentials = { readonly accessKey: string; readonly secretKey: string; readonly sessionToken: string | undefined };

/** Why a remote cannot be used. `denied` needs an administrator. The message has no secrets. */
export class AccessError extends Error {
  readonly kind: 'denied' | 'unavailable';

  constructor(kind: 'denied' | 'unavailable', message: string) {
    super(message);
    this.kind = kind;
  }
}

type FileKey = keyof RemoteConfig & `${string}_file`;

const MAX_BYTES = 1024 * 1024;

/** Undefined if the remote has no keys. Throws AccessError. */
export function readKeys(remote: RemoteConfig): Credentials | undefined {
  const [accessKey, secretKey, sessionToken] = (['access_key', 'secret_key', 'session_token'] as const).map(
    (key) => remote[key] ?? readSecret(remote, `${key}_file`),
  );
  return accessKey === undefined || secretKey === undefined ? undefined : { accessKey, secretKey, sessionToken };
}

/** Throws AccessError. */
export function readCa(remote: RemoteConfig): string | undefined {
  return remote.ca ?? readFile(remote, 'ca_file');
}

/** Throws AccessError. */
export function readSecret(remote: RemoteConfig, key: FileKey): string | undefined {
  const text = readFile(remote, key)?.trim();
  if (text === undefined || /^[ -~]+$/.test(text)) return text;
  throw new AccessError('denied', `the content of ${key} is not valid: expected one line of printable ASCII characters`);
}

function readFile(remote: RemoteConfig, key: FileKey): string | undefined {
  const file = remote[key];
  try {
    return file === undefined ? undefined : readTextLossily(file, { maximumBytes: MAX_BYTES, onlyFiles: true });
  } catch (error) {
    // A secret key can begin with a slash, so the path may be one.
    const message = messageOf(error);
    const reason = /^E[A-Z]+: ([^,]+),/.exec(message)?.[1] ?? message.replaceAll(file ?? '', 'the path');
    throw new AccessError('denied', `${key} cannot be read: ${reason}`);
  }
}
