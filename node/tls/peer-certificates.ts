/**
 * Validates a certificate, its key and the CA bundle for mTLS between nodes, as far as that is possible without a peer. Pure.
 *
 * The node validates its files with it, and the operator the Secret behind them, so no node receives what it would reject. The parsed
 * content is then re-encoded, because two parsers may read one text differently. Expiration is not checked here, because that needs a
 * clock.
 */
import { type KeyObject, X509Certificate } from 'node:crypto';
import { messageOf } from '../text/message-of.ts';
import { allowsLinks, describeKey, followChain, hasSupportedKey, PURPOSES } from './certificate-chain.ts';
import { type CertificateFields, certificateFields } from './certificate-fields.ts';
import { isForName, isHostName } from './certificate-names.ts';
import { expectedKey, readPeerKey, writePeerKey } from './peer-key.ts';
import { pemBlocks, toPem } from './pem.ts';

/** Texts in PEM. */
export type PeerCertificates = {
  /** That of the node, followed by its intermediate CAs. */
  readonly certificate: string;
  readonly key: string;
  /** The certificates of all trusted CAs. */
  readonly ca: string;
};

/** What a certificate must be for. */
export type PeerName = { readonly kind: 'name'; readonly name: string } | { readonly kind: 'address'; readonly address: string };

export type CertificateProblem = { readonly part: keyof PeerCertificates; readonly expected: string };

export type ValidationOptions = {
  /** It must be for all of them. */
  readonly names: readonly PeerName[];
  /** The names of the parts in messages. */
  readonly titles: Readonly<Record<keyof PeerCertificates, string>>;
};

type Rule = (parts: PeerCertificates, options: ValidationOptions) => CertificateProblem[];

const LABELS = ['CERTIFICATE', 'X509 CERTIFICATE'];
/** Both are sent in a handshake, which has room for 64 KiB of each. */
const MAX_BYTES = 48 * 1024;

/** Certificates first, because the rules for key and issuer depend on them. */
const rules: readonly (readonly Rule[])[] = [
  [certificateIsReadable, casAreReadable, keyIsReadable],
  [certificateIsUnderstood, casAreSupported],
  [keyIsOfTheCertificate, isIssuedByCa, certificateIsForTheNames, certificateMayBeUsed],
];

/** All problems of the parts. */
export function validatePeerCertificates(parts: PeerCertificates, options: ValidationOptions): CertificateProblem[] {
  for (const group of rules) {
    const problems = group.flatMap((rule) => apply(rule, { parts, options }));
    if (problems.length > 0) return problems;
  }
  return [];
}

/** A rule may throw on unforeseen input. */
function apply(
  rule: Rule,
  { parts, options }: { readonly parts: PeerCertificates; readonly options: ValidationOptions },
): CertificateProblem[] {
  try {
    return rule(parts, options);
  } catch (error) {
    return problem(
      rule === keyIsReadable ? 'key' : 'certificate',
      `well-formed certificates and keys; parsing failed: ${messageOf(error)}`,
    );
  }
}

/** Re-encodes validated parts as canonical PEM. */
export function rewriteCertificates({ certificate, key, ca }: PeerCertificates): PeerCertificates {
  return { certificate: rewriteChain(certificate), key: writePeerKey(readPeerKey(key)), ca: rewriteChain(ca) };
}

/** Re-encodes the certificates of a validated text as canonical PEM. */
export function rewriteChain(text: string): string {
  return certificatesOf(text)
    .map(({ raw }) => toPem({ label: 'CERTIFICATE', der: raw }))
    .join('');
}

/** The certificates of a text. Throws where one cannot be read. */
export function certificatesOf(text: string): readonly X509Certificate[] {
  return pemBlocks(text, LABELS).map(({ der }) => new X509Certificate(der));
}

/** The leaf certificate of a validated text. */
export function firstCertificate(text: string): X509Certificate {
  const [first] = certificatesOf(text);
  if (first === undefined) throw new Error('No certificate found after validation');
  return first;
}

function certificateIsReadable(parts: PeerCertificates): CertificateProblem[] {
  return unreadableCertificates(parts, 'certificate', 'a certificate in PEM, followed by its intermediate CAs');
}

function casAreReadable(parts: PeerCertificates): CertificateProblem[] {
  const problems = unreadableCertificates(parts, 'ca', 'CA certificates in PEM');
  if (problems.length > 0) return problems;
  const other = certificatesOf(parts.ca).find((certificate) => !certificate.ca);
  if (other === undefined) return [];
  return problem('ca', `only CA certificates; ${oneLine(other.subject)} is not a CA`);
}

function unreadableCertificates(parts: PeerCertificates, part: keyof PeerCertificates, expected: string): CertificateProblem[] {
  try {
    return certificatesOf(parts[part]).length > 0 ? [] : problem(part, expected);
  } catch (error) {
    return problem(part, `${expected} (${messageOf(error)})`);
  }
}

function keyIsReadable(parts: PeerCertificates): CertificateProblem[] {
  let key: KeyObject;
  try {
    key = readPeerKey(parts.key);
  } catch {
    return problem('key', 'a private key in PEM, without a passphrase');
  }
  const expected = expectedKey(key);
  return expected === undefined ? [] : problem('key', expected);
}

function certificateIsUnderstood({ certificate }: PeerCertificates): CertificateProblem[] {
  const certificates = certificatesOf(certificate);
  const own = certificates[0] as X509Certificate;
  let fields: CertificateFields;
  try {
    fields = certificateFields(own);
  } catch (error) {
    return problem('certificate', `a supported certificate; this one ${messageOf(error)}`);
  }
  if (fields.isCa) return problem('certificate', 'the node certificate first; this one is a CA certificate (CA:TRUE)');
  if (!hasSupportedKey(own, fields))
    return problem(
      'certificate',
      `a certificate with an Ed25519, P-256, P-384 or RSA key in standard encoding; this one has ${describeKey(own)}`,
    );
  const bytes = certificates.reduce((sum, { raw }) => sum + raw.length, 0);
  return bytes > MAX_BYTES ? problem('certificate', `at most ${MAX_BYTES} bytes of certificates; there are ${bytes}`) : [];
}

function casAreSupported({ ca }: PeerCertificates): CertificateProblem[] {
  let subjectBytes = 0;
  for (const certificate of certificatesOf(ca)) {
    try {
      subjectBytes += certificateFields(certificate, 'ca').subject.length;
    } catch (error) {
      const subject = oneLine(certificate.subject);
      return problem('ca', `supported CA certificates; that of ${subject} ${messageOf(error)}`);
    }
  }
  return subjectBytes > MAX_BYTES ? problem('ca', 'fewer CA certificates: only those of this cluster') : [];
}

function keyIsOfTheCertificate(parts: PeerCertificates, { titles }: ValidationOptions): CertificateProblem[] {
  if (firstCertificate(parts.certificate).checkPrivateKey(readPeerKey(parts.key))) return [];
  return problem('key', `the key of the first certificate in ${titles.certificate}; replace both together`);
}

/** The trusted CAs at which the chain in `certificate` ends. */
export function issuersOf(parts: Pick<PeerCertificates, 'certificate' | 'ca'>): readonly X509Certificate[] {
  return chainOf(parts).issuers;
}

function chainOf({ certificate, ca }: Pick<PeerCertificates, 'certificate' | 'ca'>): ReturnType<typeof followChain> {
  const [own, ...between] = certificatesOf(certificate);
  try {
    if (own !== undefined) return followChain(own, { between, cas: certificatesOf(ca) });
  } catch {
    // Nodes may still have a certificate that this version rejects.
  }
  return { issuers: [], refusals: [] };
}

function isIssuedByCa(parts: PeerCertificates, { titles }: ValidationOptions): CertificateProblem[] {
  const { issuers, refusals } = chainOf(parts);
  if (issuers.length > 0) return [];
  const expected = `a certificate issued by a CA in ${titles.ca}`;
  if (refusals[0] !== undefined)
    return problem('certificate', `${expected} through a chain that other nodes accept; this one ${refusals[0]}`);
  return problem('certificate', `${expected}; this one was issued by ${oneLine(firstCertificate(parts.certificate).issuer)}`);
}

function certificateIsForTheNames(parts: PeerCertificates, { names }: ValidationOptions): CertificateProblem[] {
  const certificate = firstCertificate(parts.certificate);
  const isFor = (wanted: PeerName): boolean =>
    wanted.kind === 'address' ? certificate.checkIP(wanted.address) !== undefined : isForName(certificate, wanted.name);
  const missing = names.find((wanted) => !isFor(wanted));
  if (missing === undefined) return [];
  if (missing.kind === 'name' && !isHostName(missing.name))
    return problem(
      'certificate',
      `a certificate for the name ${missing.name}, which is not a valid DNS name: its last label must not be numeric`,
    );
  const wanted = missing.kind === 'address' ? `the address of this node, ${missing.address}` : `the name ${missing.name}`;
  return problem('certificate', `a certificate for ${wanted}; its subject alternative names: ${certificate.subjectAltName ?? 'none'}`);
}

function certificateMayBeUsed(parts: PeerCertificates): CertificateProblem[] {
  if (allowsLinks(certificateFields(firstCertificate(parts.certificate)))) return [];
  return problem('certificate', `a certificate whose extended key usage includes ${Object.keys(PURPOSES).join(' and ')}, or is absent`);
}

function problem(part: keyof PeerCertificates, expected: string): CertificateProblem[] {
  return [{ part, expected }];
}

/** Distinguished names come with one line a part. */
function oneLine(name: string): string {
  return name.replaceAll('\n', ', ');
}
