/** Validates a node's configuration and certificates, the same way at startup and on reload. */
import type { Problem } from '../config/check.ts';
import type { HostRecord } from '../config/host/record.ts';
import { type ParseResult, parseNodeConfig } from '../config/load.ts';
import type { NodeFiles } from '../config/node-files.ts';
import { type PeerTlsResult, readPeerTls } from '../config/peer-tls.ts';
import { readS3Tls, type S3TlsResult } from '../config/s3-tls.ts';
import type { NodeConfig } from '../config/schema.ts';
import { whyNoClients, whyNoLinks } from '../engine/certificate-trial.ts';

type Parsed = ParseResult & { readonly kind: 'ok' };

export type GoodFiles = {
  readonly kind: 'ok';
  readonly files: NodeFiles;
  readonly config: NodeConfig;
  /** As parseNodeConfig has them. */
  readonly hostWarnings?: readonly string[];
  readonly wishes?: Parsed['wishes'];
  readonly later?: Parsed['later'];
  readonly peerTls: PeerTlsResult & { readonly kind: 'ok' };
  readonly s3Tls: S3TlsResult & { readonly kind: 'ok' };
};

export type Validation = GoodFiles | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

/** Has no side effects. `record` is the cluster record of a host without an operator. The data plane validates certificates last. */
export function validateFiles(files: NodeFiles, record?: HostRecord): Validation {
  const parsed = parseNodeConfig(files.text, record);
  if (parsed.kind === 'invalid') return parsed;
  const { config } = parsed;
  const peerTls = readPeerTls(config, files.named);
  const s3Tls = readS3Tls(config, files.named);
  if (peerTls.kind === 'invalid' || s3Tls.kind === 'invalid')
    return { kind: 'invalid', problems: [peerTls, s3Tls].flatMap((read) => (read.kind === 'invalid' ? read.problems : [])) };
  const problems: Problem[] = [];
  const noLinks = peerTls.tls === undefined ? undefined : whyNoLinks(peerTls.tls, { node: config.node.id, address: config.node.address });
  if (noLinks !== undefined) {
    const expected = `certificates that are valid for mTLS between nodes (${noLinks})`;
    problems.push({ path: 'peer_tls.certificate_file', value: config.peer_tls?.certificate_file, expected });
  }
  const noClients = s3Tls.tls === undefined ? undefined : whyNoClients(s3Tls.tls);
  if (noClients !== undefined) {
    const expected = `a valid S3 server certificate (${noClients})`;
    problems.push({ path: 's3_tls.certificate_file', value: config.s3_tls?.certificate_file, expected });
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { ...parsed, files, peerTls, s3Tls };
}
