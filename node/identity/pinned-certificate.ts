/**
 * Certificate pinning for providers without a public CA. As on AWS, a provider is registered with the thumbprint of a certificate in its
 * chain. That certificate becomes the trust anchor.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, type DetailedPeerCertificate } from 'node:tls';
import { toPem } from '../tls/pem.ts';

/** Node's error codes for a chain that ends at no trusted CA. */
const UNKNOWN_CA_CODES = [
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
];

export function isUnknownCa(error: unknown): error is Error {
  return error instanceof Error && 'code' in error && UNKNOWN_CA_CODES.includes(String(error.code));
}

/** The certificate (PEM) in the server's chain that has one of these thumbprints, if any. No request is sent. */
export async function findPinned(url: string, thumbprints: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  // What is trusted is decided by the thumbprint, and the connection is used for nothing else.
  const socket = connect({ host, port: Number(port || 443), servername: /[a-z]/i.test(host) ? host : '', rejectUnauthorized: false });
  try {
    await once(socket, 'secureConnect', { signal });
    const wanted = thumbprints.map((print) => print.toLowerCase());
    const found = chainOf(socket.getPeerCertificate(true)).find(({ raw }) => wanted.includes(thumbprintOf(raw)));
    return found === undefined ? undefined : toPem({ label: 'CERTIFICATE', der: found.raw });
  } finally {
    socket.destroy();
  }
}

/** As IAM has them: 40 digits of SHA-1. */
function thumbprintOf(certificate: Buffer): string {
  return createHash('sha1').update(certificate).digest('hex');
}

/** From the server's own certificate upwards. The last one is its own issuer. */
function chainOf(certificate: DetailedPeerCertificate): readonly DetailedPeerCertificate[] {
  const chain: DetailedPeerCertificate[] = [];
  for (let next = certificate; next?.raw !== undefined && !chain.includes(next); next = next.issuerCertificate) chain.push(next);
  return chain;
}
