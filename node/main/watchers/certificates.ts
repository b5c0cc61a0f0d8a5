/** Tracks changes and expiry of a running node's certificates. */
import type { Sample } from '../../metrics/definitions.ts';
import type { Log } from '../log.ts';
import type { GoodFiles } from '../validate-files.ts';

/** The content of the files of `[peer_tls]` and `[s3_tls]`. */
export type Certificates = Pick<GoodFiles, 'peerTls' | 's3Tls'>;

/** The tables whose certificates differ. Files may have new content under their old names. */
export function changedCertificates(before: Certificates, next: Certificates): string[] {
  const isSame = (key: keyof Certificates): boolean => JSON.stringify(before[key].tls) === JSON.stringify(next[key].tls);
  return [...(isSame('peerTls') ? [] : ['peer_tls']), ...(isSame('s3Tls') ? [] : ['s3_tls'])];
}

/** An expired certificate stays in use until it is renewed, although the other side rejects it. */
export function warnOfExpired({ peerTls, s3Tls }: Certificates, { log, nowMs }: { readonly log: Log; readonly nowMs: number }): void {
  const warn = (endMs: number | undefined, event: string): void => {
    if (endMs !== undefined && endMs <= nowMs) log.warn(event, { until: new Date(endMs).toISOString() });
  };
  warn(peerTls.notAfterMs, 'the certificate of this node has expired: other nodes reject it until it is renewed');
  warn(s3Tls.notAfterMs, 'the certificate for S3 clients has expired: they reject it until it is renewed');
}

/** When they expire, as metrics. */
export function certificateSamples({ peerTls, s3Tls }: Certificates): Sample[] {
  return [...endSample('peerCertificateEnd', peerTls.notAfterMs), ...endSample('s3CertificateEnd', s3Tls.notAfterMs)];
}

function endSample(metric: Sample['metric'], endMs: number | undefined): Sample[] {
  return endMs === undefined ? [] : [{ metric, labels: {}, value: endMs / 1000 }];
}
