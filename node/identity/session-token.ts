/**
 * Makes temporary keys: an access key, its secret key, and a token that says whose rights they have. The data plane reads tokens
 * (`native/http/src/auth/session_token.rs`, which describes them), so no node has to store a session.
 */
import { createHmac, randomInt } from 'node:crypto';
import { encodeHeader } from '../policy/statement.ts';

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const SECRET_DIGITS = 40;

export type Session = {
  /** Whose rights it has: `role.NAME`, `key.ACCESSKEY` of a user, or `root` for the owner. */
  readonly record: string;
  /** That of the role. Another one may get its name, but none of its sessions. */
  readonly id?: string | undefined;
  readonly untilSeconds: number;
  /** What whoever took a role calls himself. */
  readonly name?: string | undefined;
  /** Statements that allow no more than they say. */
  readonly limits?: string | undefined;
};

export type TemporaryKeys = { readonly accessKey: string; readonly secretKey: string; readonly token: string };

/** New keys for a session. `ownerSecretKey`: the first secret key of the configuration. */
export function makeTemporaryKeys(session: Session, ownerSecretKey: string): TemporaryKeys {
  const letters = Array.from({ length: 16 }, () => LETTERS.charAt(randomInt(LETTERS.length)));
  return signSession(session, `ASIA${letters.join('')}`, ownerSecretKey);
}

/** The keys that belong to an access key. Pure. */
export function signSession({ record, id, untilSeconds, name, limits }: Session, accessKey: string, ownerSecretKey: string): TemporaryKeys {
  const header = Object.entries({ record, key: accessKey, until: String(untilSeconds), id, name });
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
