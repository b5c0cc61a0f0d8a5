/** Whether a node can use what stands in its files: all rules of the configuration and of its certificates, in one place for start and change. */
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
  readonly later?: Parsed['later'];
  readonly peerTls: PeerTlsResult & { readonly kind: 'ok' };
  readonly s3Tls: S3TlsResult & { readonly kind: 'ok' };
};

export type Verdict = GoodFiles | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

/**
 * Changes nothing. `record` is what a host without an operator remembers of its cluster. The last word on certificates has the data plane,
 * which uses them.
 */
export function judgeFiles(files: NodeFiles, record?: HostRecord): Verdict {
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
    const expected = `certificates by which nodes can link (${noLinks})`;
    problems.push({ path: 'peer_tls.certificate_file', value: config.peer_tls?.certificate_file, expected });
  }
  const noClients = s3Tls.tls === undefined ? undefined : whyNoClients(s3Tls.tls);
  if (noClients !== undefined) {
    const expected = `a certificate that S3 can be served with (${noClients})`;
    problems.push({ path: 's3_tls.certificate_file', value: config.s3_tls?.certificate_file, expected });
  }
  return problems.length > 0 ? { kind: 'invalid', problems } : { ...parsed, files, peerTls, s3Tls };
}
