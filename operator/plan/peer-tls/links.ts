/** Whether the links between nodes are encrypted, as the nodes report it. */
import type { PeerTlsSettings } from '../../desired/peer-tls.ts';
import { type Finding, no, yes } from '../conditions.ts';
import type { ObservedMember } from '../health/members.ts';

export function checkLinks(members: readonly ObservedMember[], applied: PeerTlsSettings | undefined): Finding {
  if (applied === undefined) return no('TlsDisabled', 'links between nodes are authenticated, but not encrypted');
  const views = members.flatMap(({ answer }) => (answer?.view?.peers === undefined ? [] : [answer.view]));
  if (views.length === 0) return { status: 'Unknown', reason: 'LinksNotEncrypted', message: 'no node reports its links' };
  const open = views.flatMap(({ nodeId, peers = [] }) =>
    peers.filter((peer) => peer.connected && !peer.encrypted).map((peer) => `${nodeId} to ${peer.nodeId}`),
  );
  if (open.length > 0) return no('LinksNotEncrypted', `links without TLS, by member ID: ${open.join(', ')}`);
  const accepting = 'nodes also accept links without TLS, so an on-path attacker can force a downgrade';
  return yes('LinksEncrypted', applied.mode === 'require' ? 'nodes require TLS' : accepting);
}
