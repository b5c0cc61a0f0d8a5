/**
 * Validates a server certificate and its key, as far as that is possible without a client. Pure.
 *
 * The node validates the files of `[s3_tls]` with it, and the operator the Secret behind them. The parsed content is then re-encoded,
 * because two parsers may read one text differently.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { messageOf } from '../text/message-of.ts';
import { PURPOSES } from './certificate-chain.ts';
import { certificatesOf, firstCertificate, rewriteChain } from './peer-certificates.ts';
import { expectedKey, readPeerKey, writePeerKey } from './peer-key.ts';

/** Texts in PEM. */
export type ServerCertificate = {
  /** That of the server, followed by its intermediate CAs. */
  readonly certificate: string;
  readonly key: string;
};

export type ServerCertificateProblem = { readonly part: keyof ServerCertificate; readonly expected: string };

const ANY_PURPOSE = '2.5.29.37.0';

/** All problems of the parts. `title`: the name of the certificate in messages. */
export function validateServerCertificate({ certificate, key }: ServerCertificate, title: string): readonly ServerCertificateProblem[] {
  const problems: ServerCertificateProblem[] = [];
  const own = firstOf(certificate);
  if (typeof own === 'string') problems.push({ part: 'certificate', expected: own });
  const readKey = keyOf(key);
  if (typeof readKey === 'string') problems.push({ part: 'key', expected: readKey });
  if (typeof own === 'string' || typeof readKey === 'string') return problems;
  if (!own.checkPrivateKey(readKey))
    problems.push({ part: 'key', expected: `the key of the first certificate in ${title}; replace both together` });
  // The TypeScript declaration wrongly claims that it is always present.
  const purposes = own.keyUsage as readonly string[] | undefined;
  if (purposes !== undefined && !purposes.includes(PURPOSES.serverAuth) && !purposes.includes(ANY_PURPOSE))
    problems.push({ part: 'certificate', expected: 'a certificate whose extended key usage includes serverAuth, or is absent' });
  return problems;
}

/** Re-encodes validated parts as canonical PEM. */
export function rewriteServerCertificate({ certificate, key }: ServerCertificate): ServerCertificate {
  return { certificate: rewriteChain(certificate), key: writePeerKey(readPeerKey(key)) };
}

/** The certificate of the server, or what was expected instead. */
function firstOf(text: string): X509Certificate | string {
  const expected = 'a certificate in PEM, followed by its intermediate CAs';
  try {
    return certificatesOf(text).length > 0 ? firstCertificate(text) : expected;
  } catch (error) {
    return `${expected} (${messageOf(error)})`;
  }
}

function keyOf(text: string): KeyObject | string {
  try {
    const key = readPeerKey(text);
    return expectedKey(key) ?? key;
  } catch {
    return 'a private key in PEM, without a passphrase';
  }
}
