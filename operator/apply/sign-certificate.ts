/** Generates the keys and signs the certificates that a pass has ordered. All keys are ECDSA P-256, which every client supports. */
// The library throws on import without this.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, type webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { rewriteChain } from '../../node/tls/peer-certificates.ts';
import { writePeerKey } from '../../node/tls/peer-key.ts';
import type { ServerCertificate } from '../../node/tls/server-certificate.ts';
import type { CertificateOrder, Validity } from '../plan/actions.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

type Keys = { readonly publicKey: x509.PublicKey | webcrypto.CryptoKey; readonly privateKey: webcrypto.CryptoKey };

/** The content of the Secret. */
export async function fulfil(order: CertificateOrder): Promise<Record<'tls.crt' | 'tls.key' | 'ca.crt', string>> {
  const { certificate, key } = await sign(order);
  return { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': 'caBundle' in order ? order.caBundle : certificate };
}

async function sign(order: CertificateOrder): Promise<ServerCertificate> {
  if (order.kind === 'copy') return order;
  if (order.kind === 'new-ca') return await signAuthority(new x509.Name(order.subject), { keys: await generateKeys(), ...order });
  const ca = new x509.X509Certificate(order.ca.certificate);
  const signingKey = createPrivateKey(order.ca.key).toCryptoKey(ALGORITHM, true, ['sign']);
  // With the same name and key, clients that trust the previous CA certificate keep working until that expires.
  if (order.kind === 'renewed-ca')
    return await signAuthority(ca.subjectName, { keys: { publicKey: ca.publicKey, privateKey: signingKey }, ...order });
  const { publicKey, privateKey } = await generateKeys();
  const { dnsNames, ipAddresses, purposes } = order.subjects;
  const caKeyId = ca.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const certificate = await x509.X509CertificateGenerator.create({
    subject: 'CN=OpenLake node',
    issuer: ca.subjectName,
    publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
    ...period(order.validity),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(purposes.map((purpose) => x509.ExtendedKeyUsage[purpose])),
      new x509.SubjectAlternativeNameExtension([
        ...dnsNames.map((value) => ({ type: x509.DNS, value }) as const),
        ...ipAddresses.map((value) => ({ type: x509.IP, value }) as const),
      ]),
      // Python refuses a certificate without it.
      ...(caKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(caKeyId)]),
    ],
  });
  return asPem(certificate, privateKey);
}

async function signAuthority(
  name: x509.Name,
  { keys, validity }: { readonly keys: Keys; readonly validity: Validity },
): Promise<ServerCertificate> {
  const certificate = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: name,
    publicKey: keys.publicKey,
    signingKey: keys.privateKey,
    signingAlgorithm: ALGORITHM,
    ...period(validity),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return asPem(certificate, keys.privateKey);
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return crypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function period({ fromMs, untilMs }: Validity): { readonly notBefore: Date; readonly notAfter: Date } {
  return { notBefore: new Date(fromMs), notAfter: new Date(untilMs) };
}

function asPem(certificate: x509.X509Certificate, key: webcrypto.CryptoKey): ServerCertificate {
  return { certificate: rewriteChain(certificate.toString('pem')), key: writePeerKey(KeyObject.from(key)) };
}
