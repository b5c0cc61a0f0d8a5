/**
 * Parses the certificate fields that the data plane checks and `node:crypto` does not expose. Pure.
 *
 * Rejects everything that the data plane cannot parse, with a reason that completes the sentence "this one ...".
 */
import type { X509Certificate } from 'node:crypto';
import { type DerElement, notDer, objectIdentifier, onlyElement, readDer, readTruth } from './der.ts';

export type CertificateFields = {
  /** The encoded names: an issuer must match the subject of its CA byte for byte. */
  readonly issuer: Buffer;
  readonly subject: Buffer;
  /** Identifiers with their parameters, in hexadecimal. */
  readonly signatureAlgorithm: string;
  readonly keyAlgorithm: string;
  /** With its algorithm, in DER. */
  readonly key: Buffer;
  readonly validFromMs: number;
  readonly validUntilMs: number;
  readonly isCa: boolean;
  /** The path length constraint: how many CAs may follow below this one. */
  readonly pathLength: number;
  /** Purposes, if they are restricted. */
  readonly purposes: readonly string[] | undefined;
  /** Subject alternative names, with the tags of their kinds. */
  readonly names: readonly DerElement[];
  readonly nameConstraints: Buffer | undefined;
};

const SEQUENCE = 0x30;
const OBJECT_IDENTIFIER = 0x06;
/** The supported extensions. Each may appear once. */
const EXTENSIONS = {
  keyUsage: '2.5.29.15',
  names: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  nameConstraints: '2.5.29.30',
  revocationLists: '2.5.29.31',
  purposes: '2.5.29.37',
  timestamps: '1.3.6.1.4.1.11129.2.4.2',
} as const;
const UNDERSTOOD: readonly string[] = Object.values(EXTENSIONS);
/** How identifiers of keys on curves begin. */
const CURVE_KEY = '06072a8648ce3d0201';
const NAME_TAGS = new Set([0xa0, 0x81, 0x82, 0xa3, 0xa4, 0xa5, 0x86, 0x87, 0x88]);

/** Throws for an unsupported certificate. A trusted CA may have unknown critical extensions. */
export function certificateFields(certificate: X509Certificate, role: 'ca' | 'shown' = 'shown'): CertificateFields {
  const { signatureAlgorithm, issuer, validity, subject, key, extensions: element } = openCertificate(certificate.raw);
  const extensions = readExtensions(element, role);
  const sequence = (name: keyof typeof EXTENSIONS): readonly DerElement[] | undefined => {
    const value = extensions.get(EXTENSIONS[name]);
    return value === undefined ? undefined : readDer(onlyElement(value, SEQUENCE));
  };
  const constraints = sequence('basicConstraints') ?? [];
  const names = sequence('names') ?? [];
  if (names.some(({ tag }) => !NAME_TAGS.has(tag))) throw new Error('has a subject alternative name of an unknown kind');
  const nameConstraints = extensions.get(EXTENSIONS.nameConstraints);
  const [validFromMs = 0, validUntilMs = 0] = readDer(validity).map(readTime);
  if (validFromMs > validUntilMs) throw new Error('expires before it becomes valid');
  return {
    issuer,
    subject,
    signatureAlgorithm: signatureAlgorithm.toString('hex'),
    keyAlgorithm: readKeyAlgorithm(key),
    key,
    validFromMs,
    validUntilMs,
    isCa: readTruth(constraints[0]),
    pathLength: constraints.find(({ tag }) => tag === 0x02)?.content.readUInt8() ?? Number.POSITIVE_INFINITY,
    purposes: sequence('purposes')?.map(({ content }) => objectIdentifier(content)),
    names,
    nameConstraints: nameConstraints === undefined ? undefined : onlyElement(nameConstraints, SEQUENCE),
  };
}

type OpenCertificate = Readonly<Record<'signatureAlgorithm' | 'issuer' | 'validity' | 'subject' | 'key', Buffer>> & {
  readonly extensions: DerElement | undefined;
};

/** The fields of a certificate, in their encoded order. */
function openCertificate(raw: Buffer): OpenCertificate {
  const [signed, signatureAlgorithm, signature] = readDer(onlyElement(raw, SEQUENCE));
  if (signed?.tag !== SEQUENCE || signatureAlgorithm === undefined || signature?.content[0] !== 0) throw notDer();
  const [version, ...rest] = readDer(signed.content);
  if (version?.tag !== 0xa0 || version.content.toString('hex') !== '020102') throw new Error('is not X.509 version 3');
  const [, algorithm, issuer, validity, subject, key, ...further] = rest.map(({ content }) => content);
  if (issuer === undefined || subject === undefined || key === undefined || validity === undefined) throw notDer();
  if (algorithm?.equals(signatureAlgorithm.content) !== true) throw new Error('names two different signature algorithms');
  const extensions = rest.at(-1);
  if (further.length === 0)
    return { signatureAlgorithm: signatureAlgorithm.content, issuer, validity, subject, key, extensions: undefined };
  if (further.length > 1 || extensions?.tag !== 0xa3) throw new Error('has unique identifiers, which are obsolete');
  return { signatureAlgorithm: signatureAlgorithm.content, issuer, validity, subject, key, extensions };
}

/** The data plane does not support compressed curve points. */
function readKeyAlgorithm(key: Buffer): string {
  const [algorithm, bits] = readDer(key);
  const identifier = algorithm?.content.toString('hex') ?? '';
  const isCompressed = identifier.startsWith(CURVE_KEY) && bits?.content[1] !== 0x04;
  return isCompressed ? `${identifier} compressed` : identifier;
}

function readExtensions(element: DerElement | undefined, role: 'ca' | 'shown'): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  if (element === undefined) return found;
  for (const { content } of readDer(onlyElement(element.content, SEQUENCE))) {
    const [identifier, ...rest] = readDer(content);
    const value = rest.at(-1);
    if (identifier?.tag !== OBJECT_IDENTIFIER || value?.tag !== 0x04) throw notDer();
    const name = objectIdentifier(identifier.content);
    const isCritical = rest.length > 1 && readTruth(rest[0]);
    if (UNDERSTOOD.includes(name)) {
      if (found.has(name)) throw new Error(`has the extension ${name} twice`);
      found.set(name, value.content);
    } else if (isCritical && role === 'shown') {
      throw new Error(`has the critical extension ${name}, which is not supported`);
    }
  }
  return found;
}

/** UTCTime or GeneralizedTime, which must be in seconds and end with Z. */
function readTime({ tag, content }: DerElement): number {
  const text = content.toString('latin1');
  const century = tag === 0x18 ? '' : Number(text.slice(0, 2)) >= 50 ? '19' : '20';
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(century + text);
  const [, year, month, day, hour, minute, second] = parts ?? [];
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  if (Number.isNaN(ms) || ms < 0) throw new Error(`has an invalid time: ${text}`);
  return ms;
}
