/**
 * Reads the certificate fields that the data plane checks and `node:crypto` does not expose. Pure.
 *
 * Rejects what the data plane does not support, with a reason that completes the sentence "this one ...".
 */
import type { X509Certificate } from 'node:crypto';
import { createRequire } from 'node:module';
import type * as Rsa from '@peculiar/asn1-rsa';
import type * as Schema from '@peculiar/asn1-schema';
import type * as X509 from '@peculiar/asn1-x509';

export type CertificateFields = {
  /** The encoded names: an issuer must match the subject of its CA byte for byte. */
  readonly issuer: Buffer;
  readonly subject: Buffer;
  /** Whether the data plane knows the algorithm with which it is signed. */
  readonly isSignatureSupported: boolean;
  /** With its algorithm, as the certificate encodes it. */
  readonly key: Buffer;
  readonly isCa: boolean;
  /** The path length constraint: how many CAs may follow below this one. */
  readonly pathLength: number;
  /** Purposes, if they are restricted. */
  readonly purposes: readonly string[] | undefined;
  /** The subject and its alternative names. */
  readonly names: readonly X509.GeneralName[];
  readonly nameConstraints: X509.NameConstraints | undefined;
};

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

/** Besides RSA-PSS, by OpenSSL's names. */
const SIGNATURES = /^(ED25519|ecdsa-with-SHA(256|384)|sha(256|384|512)WithRSAEncryption)$/;

const require = createRequire(import.meta.url);

/** Loaded on first use, because most commands read no certificate (docs/internals/decisions/0001). */
function library(): typeof Rsa & typeof Schema & typeof X509 {
  return { ...require('@peculiar/asn1-rsa'), ...require('@peculiar/asn1-schema'), ...require('@peculiar/asn1-x509') };
}

/** Throws for an unsupported certificate. A trusted CA may have unknown critical extensions. */
export function certificateFields(certificate: X509Certificate, role: 'ca' | 'shown' = 'shown'): CertificateFields {
  const { AsnConvert, BasicConstraints, Certificate, ExtendedKeyUsage, GeneralName, NameConstraints, SubjectAlternativeName } = library();
  const { tbsCertificate: signed, signatureAlgorithm } = parse(certificate.raw, Certificate);
  const extensions = signed.extensions ?? [];
  if (signed.version !== library().Version.v3) throw new Error('is not X.509 version 3');
  if (!signed.signature.isEqual(signatureAlgorithm)) throw new Error('names two different signature algorithms');
  if ((signed.issuerUniqueID ?? signed.subjectUniqueID) !== undefined) throw new Error('has unique identifiers, which are obsolete');
  const invalidTime = [certificate.validFrom, certificate.validTo].find((text) => !(Date.parse(text) >= 0));
  if (invalidTime !== undefined) throw new Error(`has an invalid time: ${invalidTime}`);
  if (certificate.validFromDate > certificate.validToDate) throw new Error('expires before it becomes valid');
  checkExtensions(extensions, role);

  const extension = <Value>(name: keyof typeof EXTENSIONS, type: new () => Value): Value | undefined => {
    const found = extensions.find(({ extnID }) => extnID === EXTENSIONS[name]);
    return found && parse(found.extnValue.buffer, type);
  };
  const constraints = extension('basicConstraints', BasicConstraints);
  return {
    issuer: Buffer.from(AsnConvert.serialize(signed.issuer)),
    subject: Buffer.from(AsnConvert.serialize(signed.subject)),
    isSignatureSupported: SIGNATURES.test(certificate.signatureAlgorithm ?? '') || isSupportedPss(signatureAlgorithm),
    key: Buffer.from(AsnConvert.serialize(signed.subjectPublicKeyInfo)),
    isCa: constraints?.cA ?? false,
    pathLength: constraints?.pathLenConstraint ?? Number.POSITIVE_INFINITY,
    purposes: extension('purposes', ExtendedKeyUsage),
    names: [new GeneralName({ directoryName: signed.subject }), ...(extension('names', SubjectAlternativeName) ?? [])],
    nameConstraints: extension('nameConstraints', NameConstraints),
  };
}

function parse<Value>(der: ArrayBuffer | Buffer, type: new () => Value): Value {
  try {
    return library().AsnConvert.parse(der, type);
  } catch (error) {
    throw new Error('is not valid DER', { cause: error });
  }
}

function checkExtensions(extensions: readonly X509.Extension[], role: 'ca' | 'shown'): void {
  const seen = new Set<string>();
  for (const { extnID: id, critical } of extensions) {
    if (seen.has(id)) throw new Error(`has the extension ${id} twice`);
    if (UNDERSTOOD.includes(id)) seen.add(id);
    else if (critical && role === 'shown') throw new Error(`has the critical extension ${id}, which is not supported`);
  }
}

/** RSA-PSS with one hash for message and mask, and as many bytes of salt as that hash has. */
function isSupportedPss({ algorithm, parameters }: X509.AlgorithmIdentifier): boolean {
  const { AlgorithmIdentifier, id_RSASSA_PSS, RsaSaPssParams, sha256, sha384, sha512 } = library();
  if (algorithm !== id_RSASSA_PSS || !parameters) return false;
  const { hashAlgorithm, maskGenAlgorithm, saltLength } = parse(parameters, RsaSaPssParams);
  const hash = { 32: sha256, 48: sha384, 64: sha512 }[saltLength];
  const mask = maskGenAlgorithm.parameters && parse(maskGenAlgorithm.parameters, AlgorithmIdentifier);
  return hash !== undefined && hash.isEqual(hashAlgorithm) && hash.isEqual(mask);
}
