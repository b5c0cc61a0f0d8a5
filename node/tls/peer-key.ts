/** Parses the private key of a peer certificate, checks that the data plane can sign with it, and re-encodes it. Pure. */
import { createECDH, createPrivateKey, type KeyObject, type webcrypto } from 'node:crypto';
import { isSoundExponent } from './certificate-chain.ts';
import { pemBlocks, toPem } from './pem.ts';

const LABELS = ['PRIVATE KEY', 'RSA PRIVATE KEY', 'EC PRIVATE KEY'] as const;
const TYPES = { 'PRIVATE KEY': 'pkcs8', 'RSA PRIVATE KEY': 'pkcs1', 'EC PRIVATE KEY': 'sec1' } as const;
const CURVES: Readonly<Record<string, string>> = { 'P-256': 'prime256v1', 'P-384': 'secp384r1' };
const RSA_BITS = [2048, 3072, 4096];

/** The first key of a text. Throws where there is none that can be read without a passphrase. */
export function readPeerKey(text: string): KeyObject {
  const [block] = pemBlocks(text, LABELS);
  if (block === undefined) throw new Error('No private key');
  return createPrivateKey({ key: block.der, format: 'der', type: TYPES[block.label as (typeof LABELS)[number]] });
}

/** What is expected of the key instead; undefined for a good one. */
export function expectedKey(key: KeyObject): string | undefined {
  const { modulusLength = 0, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ed25519') return undefined;
  if (key.asymmetricKeyType === 'ec' && isOnCurve(key)) return undefined;
  if (key.asymmetricKeyType !== 'rsa' || !RSA_BITS.includes(modulusLength))
    return 'an Ed25519 key, an ECDSA key on P-256 or P-384, or an RSA key of 2048, 3072 or 4096 bits';
  if (!isSoundExponent(publicExponent, 65_537n)) return `an RSA key with the exponent 65537; this one has ${publicExponent}`;
  return areRsaPartsConsistent(key) ? undefined : 'an RSA key with consistent parameters; this one is corrupt or unsupported';
}

/** The key in PKCS#8. */
export function writePeerKey(key: KeyObject): string {
  // By way of JWK, which always has the public part: PKCS#8 may leave it out, and the data plane wants it.
  const whole = key.asymmetricKeyType === 'ec' ? createPrivateKey({ key: key.export({ format: 'jwk' }), format: 'jwk' }) : key;
  return toPem({ label: 'PRIVATE KEY', der: whole.export({ type: 'pkcs8', format: 'der' }) });
}

/** On a known curve, with the public part that belongs to it. */
function isOnCurve(key: KeyObject): boolean {
  const jwk = exportParts(key);
  const curve = CURVES[jwk?.crv ?? ''];
  if (jwk === undefined || curve === undefined) return false;
  const agreement = createECDH(curve);
  agreement.setPrivateKey(jwk.d ?? '', 'base64url');
  return agreement
    .getPublicKey()
    .subarray(1)
    .equals(Buffer.concat([jwk.x, jwk.y].map((part) => Buffer.from(part ?? '', 'base64url'))));
}

function areRsaPartsConsistent(key: KeyObject): boolean {
  const jwk = exportParts(key);
  if (jwk === undefined) return false;
  const [n, e, p, q] = [readNumber(jwk.n), readNumber(jwk.e), readNumber(jwk.p), readNumber(jwk.q)];
  const length = n.toString(2).length / 2;
  if (p * q !== n || [p, q].some((prime) => prime.toString(2).length !== length)) return false;
  const [dp, dq, qi] = [readNumber(jwk.dp), readNumber(jwk.dq), readNumber(jwk.qi)];
  return (e * dp) % (p - 1n) === 1n && (e * dq) % (q - 1n) === 1n && (qi * q) % p === 1n;
}

function readNumber(part: string | undefined): bigint {
  return BigInt(`0x0${Buffer.from(part ?? '', 'base64url').toString('hex')}`);
}

/** Undefined for keys that have no such form: curves by parameters, RSA of more than two primes. */
function exportParts(key: KeyObject): webcrypto.JsonWebKey | undefined {
  try {
    return key.export({ format: 'jwk' });
  } catch {
    return undefined;
  }
}
