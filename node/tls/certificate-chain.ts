/**
 * Validates the chain from a certificate to a trusted CA. Pure.
 *
 * It mirrors the rules of the data plane's TLS (rustls with ring): signature algorithms, key types, chain length and CA constraints. A test
 * compares the two, and a node also tries certificates in the data plane before it uses them.
 */
import { createPublicKey, type X509Certificate } from 'node:crypto';
import { type CertificateFields, certificateFields } from './certificate-fields.ts';
import { areNamesAllowed } from './certificate-names.ts';

export type ChainOptions = { readonly between: readonly X509Certificate[]; readonly cas: readonly X509Certificate[] };

export type Chain = {
  /** The trusted CAs at which the chain ends. */
  readonly issuers: readonly X509Certificate[];
  /** Why a validly signed step was rejected; completes the sentence "this one ...". */
  readonly refusals: readonly string[];
};

/** The maximum number of intermediate CAs. */
const LONGEST_CHAIN = 6;
/** Both sides of a link are client and server. */
export const PURPOSES = { clientAuth: '1.3.6.1.5.5.7.3.2', serverAuth: '1.3.6.1.5.5.7.3.1' } as const;
const CURVES: readonly unknown[] = ['prime256v1', 'secp384r1'];

/** Builds the paths from a certificate to the trusted CAs. */
export function followChain(certificate: X509Certificate, options: ChainOptions): Chain {
  const refusals: string[] = [];
  const issuers = climb([{ certificate, fields: certificateFields(certificate) }], { ...options, refusals });
  return { issuers, refusals };
}

type Step = { readonly certificate: X509Certificate; readonly fields: CertificateFields };

/** `path` begins with the certificate of the node. */
function climb(path: readonly Step[], options: ChainOptions & { readonly refusals: string[] }): X509Certificate[] {
  const { cas, between, refusals } = options;
  const top = path.at(-1) as Step;
  const found = cas.filter((ca) => {
    const issuer = readStep(ca, 'ca');
    if (issuer === undefined || !hasSigned(issuer, top)) return false;
    const reason = whyNot(issuer, path);
    if (reason !== undefined) refusals.push(reason);
    return reason === undefined;
  });
  if (found.length > 0 || path.length > LONGEST_CHAIN) return found;
  for (const certificate of between) {
    const issuer = readStep(certificate, 'shown');
    // CAs may be cross-signed.
    if (issuer === undefined || path.some((step) => isSameCa(step, issuer)) || !hasSigned(issuer, top)) continue;
    const reason = whyNot(issuer, path) ?? whyNotBetween(issuer, path);
    if (reason !== undefined) refusals.push(reason);
    const further = reason === undefined ? climb([...path, issuer], options) : [];
    if (further.length > 0) return further;
  }
  return [];
}

/** An unparsable certificate is skipped, which is harmless unless the chain needs it. */
function readStep(certificate: X509Certificate, role: 'ca' | 'shown'): Step | undefined {
  try {
    return { certificate, fields: certificateFields(certificate, role) };
  } catch {
    return undefined;
  }
}

function isSameCa({ fields: one }: Step, { fields: other }: Step): boolean {
  return one.subject.equals(other.subject) && one.key.equals(other.key);
}

function hasSigned(issuer: Step, issued: Step): boolean {
  return issuer.fields.subject.equals(issued.fields.issuer) && issued.certificate.verify(issuer.certificate.publicKey);
}

/** Why peers would reject the step from the end of `path` to its issuer. */
function whyNot({ certificate, fields }: Step, path: readonly Step[]): string | undefined {
  if (!(path.at(-1) as Step).fields.isSignatureSupported)
    return 'has a signature algorithm other than Ed25519, or ECDSA or RSA with SHA-256, SHA-384 or SHA-512';
  const key = certificate.publicKey;
  const { modulusLength = 0, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  const isWrongRsa =
    key.asymmetricKeyType === 'rsa' && (modulusLength < 2048 || modulusLength > 8192 || !isSoundExponent(publicExponent, 3n));
  if (!hasSupportedKey(certificate, fields) || isWrongRsa)
    return `is signed by a key that is not Ed25519, on P-256 or P-384, or RSA of 2048 to 8192 bits: ${describeKey(certificate)}`;
  if (!path.every((step) => areNamesAllowed(fields.nameConstraints, step.fields.names)))
    return 'has a name that violates the name constraints of its CA';
  return undefined;
}

/** The additional requirements for intermediate CAs. */
function whyNotBetween({ certificate, fields }: Step, path: readonly Step[]): string | undefined {
  if (!fields.isCa) return 'was issued by a certificate that is not a CA';
  if (path.length - 1 > fields.pathLength) return 'has a chain that exceeds a CA path length constraint';
  if (!allowsLinks(fields)) return 'was issued by a CA whose extended key usage lacks clientAuth or serverAuth';
  const periods = [certificate, ...path.map((step) => step.certificate)];
  const begin = Math.max(...periods.map(({ validFromDate }) => validFromDate.getTime()));
  const end = Math.min(...periods.map(({ validToDate }) => validToDate.getTime()));
  return begin > end ? 'has a validity period that does not overlap with those of its intermediate CAs' : undefined;
}

/** Whether both uses are allowed. */
export function allowsLinks({ purposes }: CertificateFields): boolean {
  return purposes === undefined || Object.values(PURPOSES).every((purpose) => purposes.includes(purpose));
}

/** Whether the data plane knows the type of the key and its encoding. */
export function hasSupportedKey({ publicKey }: X509Certificate, { key }: CertificateFields): boolean {
  const type = publicKey.asymmetricKeyType;
  if (type !== 'ed25519' && type !== 'rsa' && !CURVES.includes(publicKey.asymmetricKeyDetails?.namedCurve)) return false;
  // JWK has neither compressed points nor curves by their parameters, so the way through it yields the standard encoding.
  const standard = createPublicKey({ key: publicKey.export({ format: 'jwk' }), format: 'jwk' });
  return standard.export({ type: 'spki', format: 'der' }).equals(key);
}

/** Odd, and small enough for fast verification. */
export function isSoundExponent(exponent: bigint, least: bigint): boolean {
  return exponent >= least && exponent < 2n ** 33n && exponent % 2n === 1n;
}

/** A public key in a few words. */
export function describeKey({ publicKey }: X509Certificate): string {
  const { asymmetricKeyType = 'unknown', asymmetricKeyDetails: { modulusLength, namedCurve, publicExponent } = {} } = publicKey;
  const details = [namedCurve, modulusLength === undefined ? undefined : `${modulusLength} bits, exponent ${publicExponent}`];
  return [asymmetricKeyType, ...details].filter((detail) => detail !== undefined).join(' ');
}
