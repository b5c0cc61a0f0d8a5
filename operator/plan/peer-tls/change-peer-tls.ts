/** The step for mTLS between nodes: validates the certificates and applies the next step toward the spec. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { desiredPeerSecret, resolveTls } from '../../desired/tls-mode.ts';
import { certificateEnd, withIssuerFinding } from '../certificate-validity.ts';
import { type Finding, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { planCertificates } from './certificates.ts';
import { checkLinks } from './links.ts';
import { type PeerTlsPlan, planPeerTls } from './settings.ts';

/** The settings to apply; undefined where nodes must not start before a certificate is corrected. */
export function changePeerTls(draft: Draft, resource: OpenLakeCluster, issued?: Finding): PeerTlsPlan | undefined {
  const { findings, status } = draft;
  const { secrets, nowMs, applied, appliedHashes, cluster, pods } = draft.snapshot;
  const { mode } = resolveTls(resource.spec.tls).peer;
  const isNew = applied === undefined && pods.length === 0;
  const isLost = (applied === undefined && pods.length > 0) || applied?.peerTlsLost === true;
  const settings = isLost ? undefined : applied?.peerTls;
  const memberIds = status.members.map(({ member }) => member.id);
  const found = planCertificates(resource, { secrets, nowMs, memberIds, appliedName: settings?.name });
  const certificates = withIssuerFinding(found, issued);
  findings.CertificatesValid = certificates.finding;
  findings.PeersEncrypted = checkLinks(status.members, settings);
  // A cluster with TLS never starts without it, and nodes that may be using TLS are never downgraded.
  if (certificates.kind === 'wrong' && (isNew || isLost)) return undefined;
  const plan = planPeerTls({
    nowMs,
    mode,
    certificates,
    applied: isLost ? 'lost' : settings,
    appliedHashes,
    isNew,
    members: status.members,
    status: cluster.status,
  });
  if (plan.progress !== undefined && !isNew) {
    findings.Reconciling = yes('SwitchingTls', plan.progress);
    if (plan.changed) draft.events.push({ type: 'Normal', reason: 'PeerTlsChanged', message: plan.progress });
  }
  const shown = resource.spec.paused ? settings : plan.settings;
  status.certificates =
    shown === undefined ? [] : [{ name: desiredPeerSecret(resource) ?? '', notAfter: certificateEnd(shown.certificate) }];
  return plan;
}
