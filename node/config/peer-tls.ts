/**
 * Reads the files of `[peer_tls]`, and validates them as far as one node can (node/tls/peer-certificates.ts).
 *
 * Otherwise a wrong certificate would show only when a peer rejects it. An expired certificate is not a configuration error: the node
 * starts, logs it, and loads the renewed one when it arrives.
 */
import path from 'node:path';
import {
  firstCertificate,
  type PeerCertificates,
  type PeerName,
  rewriteCertificates,
  validatePeerCertificates,
} from '../tls/peer-certificates.ts';
import type { Problem } from './check.ts';
import { type NamedFiles, pathsIn, readNamedFiles } from './named-files.ts';
import type { NodeConfig, PeerTlsConfig } from './schema.ts';

/** The input of the data plane, re-encoded as canonical PEM. */
export type PeerTls = {
  /** Links without TLS are refused. */
  readonly required: boolean;
  readonly certificate: string;
  readonly key: string;
  readonly ca: string;
  /** What certificates must be for, with {id} for a node's id; absent: the node's address. */
  readonly name?: string;
};

export type PeerTlsResult =
  | { readonly kind: 'ok'; readonly tls: PeerTls | undefined; readonly notAfterMs: number | undefined }
  | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

const fileKeys = ['certificate_file', 'key_file', 'ca_file'] as const;
/** Of the table that the short form has for the same files (host/schema.ts). */
const shortFileKeys = ['cert_path', 'key_path', 'client_ca'] as const;
const keyOf = { certificate: 'certificate_file', key: 'key_file', ca: 'ca_file' } as const;

/** Checks the files of a configuration; `tls` is absent where there is no `[peer_tls]`. */
export function readPeerTls(config: NodeConfig, files: NamedFiles = readNamedFiles(peerTlsPaths(config))): PeerTlsResult {
  const peer = config.peer_tls;
  if (peer === undefined) return { kind: 'ok', tls: undefined, notAfterMs: undefined };
  const texts: Record<string, string> = {};
  const problems: Problem[] = [];
  for (const [part, key] of Object.entries(keyOf)) {
    const found = files[peer[key]] ?? { problem: 'it was not read' };
    if ('text' in found) texts[part] = found.text;
    else problems.push(problem(peer, key, `a readable file (${found.problem})`));
  }
  if (problems.length > 0) return { kind: 'invalid', problems };
  const invalid = validatePeerCertificates(texts as PeerCertificates, { names: [nameOf(config)], titles: keyOf });
  if (invalid.length > 0) return { kind: 'invalid', problems: invalid.map(({ part, expected }) => problem(peer, keyOf[part], expected)) };
  const parts = rewriteCertificates(texts as PeerCertificates);
  const tls = { required: peer.mode === 'require', ...parts };
  return {
    kind: 'ok',
    tls: peer.name === undefined ? tls : { ...tls, name: peer.name },
    notAfterMs: firstCertificate(parts.certificate).validToDate.getTime(),
  };
}

/** The file paths in a configuration that is not validated yet. */
export function peerTlsPaths({ peer_tls: table, rpc_tls: short }: Readonly<Record<string, unknown>>): readonly string[] {
  return [...pathsIn(table, fileKeys), ...pathsIn(short, shortFileKeys).map((file) => path.resolve(file))];
}

function nameOf({ node, peer_tls }: NodeConfig): PeerName {
  const pattern = peer_tls?.name;
  return pattern === undefined ? { kind: 'address', address: node.address } : { kind: 'name', name: peerName(pattern, node.id) };
}

/** The name that the certificate of a node must be for. */
export function peerName(pattern: string, nodeId: number): string {
  return pattern.replaceAll('{id}', String(nodeId));
}

function problem(peer: PeerTlsConfig, key: (typeof fileKeys)[number], expected: string): Problem {
  return { path: `peer_tls.${key}`, value: peer[key], expected };
}
