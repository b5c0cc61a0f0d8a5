/**
 * Issues temporary credentials: an access key, a secret key, and a session token that names the principal. The token is self-contained
 * (`native/http/src/auth/session_token.rs` describes and reads it), so no node stores sessions.
 */
import { createHmac } from 'node:crypto';
import { randomLetters } from '../names/access-keys.ts';
import { encodeHeader } from '../policy/statement.ts';

const SECRET_DIGITS = 40;

export type Session = {
  /** The signer record with its permissions: `role.NAME`, `key.ACCESSKEY` for a user, or `root`. */
  readonly record: string;
  /** That of the role. Another one may get its name, but none of its sessions. */
  readonly id?: string | undefined;
  readonly untilSeconds: number;
  /** The role session name. */
  readonly name?: string | undefined;
  /** The id of the user who assumed the role, or the first role of a chain. The session ends with that user. */
  readonly source?: string | undefined;
  /** The statements of the session policies. */
  readonly limits?: string | undefined;
};

export type TemporaryKeys = { readonly accessKey: string; readonly secretKey: string; readonly token: string };

/** New keys for a session. `ownerSecretKey`: the first secret key of the configuration. */
export function issueTemporaryCredentials(session: Session, ownerSecretKey: string): TemporaryKeys {
  return signSession(session, `ASIA${randomLetters(16)}`, ownerSecretKey);
}

/** The keys that belong to an access key. Pure. */
export function signSession(session: Session, accessKey: string, ownerSecretKey: string): TemporaryKeys {
  const { record, id, untilSeconds, name, source, limits } = session;
  const header = Object.entries({ record, key: accessKey, until: String(untilSeconds), id, name, source });
  const lines = header.flatMap(([keyword, value]) => (value === undefined ? [] : [[keyword, value] as const]));
  const text = limits === undefined ? encodeHeader(lines) : encodeHeader([...lines, ['limited']]) + limits;
  const sessionKey = createHmac('sha256', ownerSecretKey).update('openlake session').digest();
  const sign = (message: string): string => createHmac('sha256', sessionKey).update(message).digest('hex');
  return {
    accessKey,
    secretKey: sign(`secret ${accessKey}`).slice(0, SECRET_DIGITS),
    token: `${Buffer.from(text).toString('base64')}.${sign(text)}`,
  };
}
