/**
 * TLS connections to nodes, with certificate pinning.
 *
 * Pods are reached by IP address, which the certificate need not cover, and its CA may be unknown here. The operator gave the nodes their
 * certificate, so it trusts exactly that one.
 */
import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { certificatesOf } from '../../node/tls/peer-certificates.ts';
import type { S3TlsSettings } from '../desired/s3-tls.ts';

export type AdminTls = {
  /** PEM chains whose leaf certificate a node may present. */
  readonly certificates: readonly string[];
  /** Whether a node without TLS is rejected. */
  readonly isRequired: boolean;
};

/** The nodes present the current S3 certificate, or still the previous one. */
export function adminTlsOf(settings: S3TlsSettings | undefined): AdminTls | undefined {
  if (settings === undefined) return undefined;
  const { certificate, previous, mode } = settings;
  return { certificates: previous === undefined ? [certificate] : [certificate, previous], isRequired: mode === 'require' };
}

/** A TLS connection; undefined if the node has no TLS and TLS is optional. Otherwise rejects with the reason. `tunnel` replaces TCP. */
export async function connectPinned(
  place: { readonly address: string; readonly port: number; readonly timeoutMs: number; readonly tunnel?: Duplex },
  { certificates, isRequired }: AdminTls,
): Promise<Socket | undefined> {
  const where = `${place.address} port ${place.port}`;
  // The certificate is verified below, before anything is sent.
  const options = {
    ...(place.tunnel === undefined ? { host: place.address, port: place.port } : { socket: place.tunnel }),
    rejectUnauthorized: false,
    ALPNProtocols: ['http/1.1'],
    timeout: place.timeoutMs,
  };
  const socket = tls.connect(options);
  const outcome = await new Promise<'secured' | 'plain' | Error>((resolve) => {
    socket.once('timeout', () => resolve(new Error(`${where} did not respond within ${place.timeoutMs} ms`)));
    socket.once('secureConnect', () => resolve('secured'));
    socket.once('error', (error: NodeJS.ErrnoException) =>
      resolve(error.code?.startsWith('ERR_SSL') === true && !isRequired ? 'plain' : error),
    );
  });
  const shown = outcome === 'secured' ? socket.getPeerX509Certificate() : undefined;
  if (shown !== undefined && certificates.some((text) => isFirstOf(text, shown))) return socket;
  socket.destroy();
  if (outcome === 'plain') return undefined;
  throw outcome === 'secured' ? new Error(`${where} presents a certificate other than the configured one`) : outcome;
}

function isFirstOf(text: string, shown: X509Certificate): boolean {
  return certificatesOf(text)[0]?.raw.equals(shown.raw) === true;
}
