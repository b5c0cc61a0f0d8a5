/**
 * What the file of a host must choose before it forms a cluster that others can reach: TLS or plaintext, and secrets of its own. Pure.
 *
 * The hosts of an existing cluster upgrade one at a time and cannot change either automatically, so their files only get a warning.
 */
import ipaddr from 'ipaddr.js';
import { type Problem, splitEndpoint, Unshown } from '../check.ts';
import type { HostFile } from './schema.ts';

/** The value of `s3_tls` or `rpc_tls` that chooses plaintext. */
export const DISABLED = 'disabled';
/** In `secrets.peer_secrets`: the secret of the first credential. Hosts list it beside a new one while they change to that. */
export const DERIVED = 'derived';

/** `written` is the file before it was normalized. */
export function openChoices(file: HostFile, written: Readonly<Record<string, unknown>>): Problem[] {
  const { s3_addr, rpc_addr, nodes, secrets } = file;
  const problems: Problem[] = [];
  const missing = (path: string, expected: string): void => void problems.push({ path, value: undefined, expected });
  if (!isLoopback(s3_addr) && written['s3_tls'] === undefined)
    missing('s3_tls', `a table with cert_path and key_path, or "${DISABLED}" to serve clients in plaintext`);
  const hasRemotePeers = nodes.length > 1 && !nodes.every((node) => isLoopback(node.rpc_addr));
  if (hasRemotePeers && written['rpc_tls'] === undefined && written['peer_tls'] === undefined)
    missing('rpc_tls', `a table with cert_path, key_path and client_ca, or "${DISABLED}" to connect the hosts in plaintext`);
  if (isLoopback(rpc_addr)) return problems;
  const random = 'the output of `openssl rand -hex 32`, the same in all files';
  const { peer_secrets, admin_token } = secrets ?? {};
  if (peer_secrets === undefined) missing('secrets.peer_secrets', `a list with ${random}; otherwise a root key can act as a node`);
  if (Array.isArray(peer_secrets) && peer_secrets.includes(DERIVED))
    problems.push({ path: 'secrets.peer_secrets', value: new Unshown(` has "${DERIVED}"`), expected: `only ${random}` });
  if (admin_token === undefined) missing('secrets.admin_token', random);
  return problems;
}

function isLoopback(endpoint: string): boolean {
  const address = splitEndpoint(endpoint)?.address ?? '';
  return ipaddr.isValid(address) && ipaddr.process(address).range() === 'loopback';
}
