/**
 * Validates the chain from a certificate to a trusted CA. Pure.
 *
 * It mirrors the rules of the data plane's TLS (rustls with ring): signature algorithms, key types, chain length and CA constraints. A test
 * compares the two, and a node also tries certificates in the data plane before it uses them.
 */
import type { X509Certificate } from 'node:crypto';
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

const RSA = '06092a864886f70d0101010500';
const P256 = '06072a8648ce3d020106082a8648ce3d030107';
const P384 = '06072a8648ce3d020106052b81040022';
const ED25519 = '06032b6570';
export const KEYS: readonly string[] = [RSA, P256, P384, ED25519];

/** RSA-PSS with as many bytes of salt as the hash has, which the parameters name twice. */
function pss(hash: string, saltBytes: string): string {
  const sha = `300d060960864801650304020${hash}0500`;
  return `06092a864886f70d01010a3034a00f${sha}a11c301a06092a864886f70d010108${sha}a2030201${saltBytes}`;
}

/** Identifiers of signatures with the keys that make them. */
const SIGNATURES: Readonly<Record<string, readonly string[]>> = {
  [ED25519]: [ED25519],
  // ECDSA with SHA-256 and SHA-384.
  '06082a8648ce3d040302': [P256, P384],
  '06082a8648ce3d040303': [P256, P384],
  // RSA with SHA-256, SHA-384 and SHA-512; some leave out the empty parameters.
  '06092a864886f70d01010b0500': [RSA],
  '06092a864886f70d01010c0500': [RSA],
  '06092a864886f70d01010d0500': [RSA],
  '06092a864886f70d01010b': [RSA],
  '06092a864886f70d01010c': [RSA],
  '06092a864886f70d01010d': [RSA],
  [pss('1', '20')]: [RSA],
  [pss('2', '30')]: [RSA],
  [pss('3', '40')]: [RSA],
};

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
  const { signatureAlgorithm } = (path.at(-1) as Step).fields;
  const keys = SIGNATURES[signatureAlgorithm];
  if (keys === undefined) return 'has a signature algorithm other than Ed25519, or ECDSA or RSA with SHA-256, SHA-384 or SHA-512';
  const key = certificate.publicKey;
  const { modulusLength = 0, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  const isWrongRsa =
    key.asymmetricKeyType === 'rsa' && (modulusLength < 2048 || modulusLength > 8192 || !isSoundExponent(publicExponent, 3n));
  if (!keys.includes(fields.keyAlgorithm) || isWrongRsa)
    return `is signed by a key that is not Ed25519, on P-256 or P-384, or RSA of 2048 to 8192 bits: ${describeKey(certificate)}`;
  if (!path.every((step) => areNamesAllowed(fields.nameConstraints, step.fields)))
    return 'has a name that violates the name constraints of its CA';
  return undefined;
}

/** The additional requirements for intermediate CAs. */
function whyNotBetween({ fields }: Step, path: readonly Step[]): string | undefined {
  if (!fields.isCa) return 'was issued by a certificate that is not a CA';
  if (path.length - 1 > fields.pathLength) return 'has a chain that exceeds a CA path length constraint';
  if (!allowsLinks(fields)) return 'was issued by a CA whose extended key usage lacks clientAuth or serverAuth';
  const periods = [fields, ...path.map((step) => step.fields)];
  const begin = Math.max(...periods.map(({ validFromMs }) => validFromMs));
  const end = Math.min(...periods.map(({ validUntilMs }) => validUntilMs));
  return begin > end ? 'has a validity period that does not overlap with those of its intermediate CAs' : undefined;
}

/** Whether both uses are allowed. */
export function allowsLinks({ purposes }: CertificateFields): boolean {
  return purposes === undefined || Object.values(PURPOSES).every((purpose) => purposes.includes(purpose));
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
