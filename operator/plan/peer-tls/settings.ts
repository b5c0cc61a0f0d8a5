/**
 * Computes the mTLS settings to apply now: the next step from the applied settings toward the spec.
 *
 * Nodes load a changed configuration at different times, so peers may differ by one step. Every step keeps both ends of a link compatible:
 *
 * - off -> accept -> require, and back. Nodes require TLS once all have applied the last configuration and all links are encrypted. No node
 *   disables TLS while another may still require it.
 * - A renewed certificate from the same CA is presented immediately.
 * - CA rotation: nodes trust both CAs, then present the new certificate, then drop the old CA.
 * - A new name is verified once all nodes present a certificate that is valid for both names.
 *
 * The applied settings are read from the nodes' configuration Secret, so a restarted operator resumes at the same step.
 */
import { certificatesOf, firstCertificate, issuersOf } from '../../../node/tls/peer-certificates.ts';
import type { ConditionType } from '../../api/reasons.ts';
import type { ClusterStatus } from '../../api/status.ts';
import type { PeerTlsSpec } from '../../api/tls.ts';
import type { PeerTlsSettings } from '../../desired/peer-tls.ts';
import { nameMembers } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import { sumOfHashes } from '../health/newest-config.ts';
import type { CertificatesPlan } from './certificates.ts';

export type PeerTlsInput = {
  readonly nowMs: number;
  readonly mode: PeerTlsSpec['mode'];
  readonly certificates: CertificatesPlan;
  /** The settings applied last. `lost`: the Secret with them was removed or changed by hand, while nodes run. */
  readonly applied: PeerTlsSettings | 'lost' | undefined;
  /** Hash of each node's applied configuration, by node name. */
  readonly appliedHashes: ReadonlyMap<string, string> | undefined;
  /** No configuration was applied, and no node runs. */
  readonly isNew: boolean;
  readonly members: readonly ObservedMember[];
  /** As the last pass wrote it. */
  readonly status: ClusterStatus;
};

export type PeerTlsPlan = {
  readonly settings: PeerTlsSettings | undefined;
  /** The current step, or what the next step waits for; undefined when the settings match the spec. */
  readonly progress: string | undefined;
  /** Whether the settings differ from those applied last. */
  readonly changed: boolean;
};

/** Requests between nodes finish within seconds, so replaced connections have drained after this time. */
const SETTLE_MS = 30_000;

export function planPeerTls(input: PeerTlsInput): PeerTlsPlan {
  const { mode, applied, certificates } = input;
  const wanted = certificates.kind === 'known' ? { ...certificates.parts, name: certificates.name } : undefined;
  // A node that accepts TLS understands both those that require it and those that have none.
  if (applied === 'lost')
    return wanted === undefined ? keep(undefined) : change({ ...wanted, mode: 'accept' }, 'reapplying the TLS configuration');
  if (mode === 'Disabled') return switchOff(applied, input);
  if (applied === undefined) {
    if (wanted === undefined) return keep(undefined);
    // Nodes that start together need no steps in between.
    if (input.isNew) return change({ ...wanted, mode: mode === 'Require' ? 'require' : 'accept' }, 'nodes start with TLS');
    // If TLS was switched off just now, a node may still use it with other certificates.
    const wait = whyNotInUse(input);
    if (wait !== undefined)
      return keep(undefined, `waiting to enable TLS until all nodes have dropped their previous TLS settings: ${wait}`);
    return change({ ...wanted, mode: 'accept' }, 'configuring nodes to accept TLS');
  }
  if (mode === 'Accept' && applied.mode === 'require')
    return change({ ...applied, mode: 'accept' }, 'configuring nodes to also accept links without TLS');
  if (wanted === undefined) return keep(applied);
  return changeCertificates(applied, { wanted, input }) ?? requireTls(applied, input);
}

function switchOff(applied: PeerTlsSettings | undefined, input: PeerTlsInput): PeerTlsPlan {
  if (applied === undefined) return keep(undefined);
  if (applied.mode === 'require')
    return change({ ...applied, mode: 'accept' }, 'configuring nodes to accept links without TLS, before disabling TLS');
  // A node that just read the configuration before the last one reports that within seconds.
  const wait = whyNotInUse(input) ?? whyNotSettled(input, ['ConfigApplied']);
  return wait === undefined
    ? change(undefined, 'disabling TLS on the nodes')
    : keep(applied, `waiting to disable TLS until all nodes accept links without it: ${wait}`);
}

function requireTls(applied: PeerTlsSettings, input: PeerTlsInput): PeerTlsPlan {
  if (input.mode !== 'Require' || applied.mode === 'require') return keep(applied);
  const wait = whyNotInUse(input) ?? whyNotEncrypted(input.members) ?? whyNotSettled(input);
  if (wait === undefined) return change({ ...applied, mode: 'require' }, 'all links are encrypted: configuring nodes to require TLS');
  return keep(applied, `waiting to require TLS until all links are encrypted: ${wait}`);
}

/** The next step towards other certificates; undefined where they are as wanted. */
function changeCertificates(
  applied: PeerTlsSettings,
  from: { readonly wanted: Omit<PeerTlsSettings, 'mode'>; readonly input: PeerTlsInput },
): PeerTlsPlan | undefined {
  const { wanted, input } = from;
  const [before, after] = [byFingerprint(applied.ca), byFingerprint(wanted.ca)];
  const added = [...after].filter(([print]) => !before.has(print)).map(([, pem]) => pem);
  if (added.length > 0) {
    const ca = [applied.ca.trimEnd(), ...added, ''].join('\n');
    return change({ ...applied, ca }, 'configuring nodes to trust both the old and the new CA');
  }
  const isChanging = [...before.keys()].some((print) => !after.has(print));
  if (applied.certificate !== wanted.certificate || applied.key !== wanted.key) {
    // An expired certificate opens no link, so there is nothing to wait for.
    const hasExpired = firstCertificate(applied.certificate).validToDate.getTime() <= input.nowMs;
    const wait = hasSameIssuer(applied, wanted) || hasExpired ? undefined : whyNotInUse(input);
    if (wait !== undefined) return keep(applied, `waiting to present the new certificate until all nodes trust its CA: ${wait}`);
    return change({ ...applied, certificate: wanted.certificate, key: wanted.key }, 'configuring nodes to present the new certificate');
  }
  if (applied.name !== wanted.name) {
    const wait = whyNotInUse(input);
    if (wait !== undefined)
      return keep(applied, `waiting to verify the name ${wanted.name} until all nodes present a certificate for it: ${wait}`);
    return change({ ...applied, name: wanted.name }, `configuring nodes to verify the name ${wanted.name}`);
  }
  if (!isChanging) return undefined;
  const wait = whyNotInUse(input) ?? whyNotSettled(input);
  if (wait !== undefined) return keep(applied, `waiting to remove the old CA until no link uses its certificate: ${wait}`);
  return change({ ...applied, ca: wanted.ca }, 'configuring nodes to trust only the new CA');
}

/** Why not every running node is known to use the applied configuration. A node that does not run reads it when it starts. */
function whyNotInUse({ members, appliedHashes, status }: PeerTlsInput): string | undefined {
  const hashes = members.map(({ member }) => appliedHashes?.get(member.nodeName) ?? '');
  // The last pass wrote it, and our copy of the Secret is older than that.
  if (sumOfHashes(hashes) !== status.config?.hash) return 'the latest configuration has not been read back yet';
  const late = members.filter(({ pod, answer }, index) => {
    if (pod === undefined || !pod.running) return false;
    return answer?.config === undefined || answer.config.refusal !== '' || answer.config.hash !== hashes[index];
  });
  return late.length === 0 ? undefined : `the latest configuration is not confirmed on ${nameMembers(late)}`;
}

/** Why not every node is known to reach every other one over TLS. */
function whyNotEncrypted(members: readonly ObservedMember[]): string | undefined {
  const ids = members.map(({ member }) => member.id);
  const silent = members.filter(({ answer }) => answer?.view?.peers === undefined);
  if (silent.length > 0) return `no link status from ${nameMembers(silent)}`;
  const open = members.flatMap(({ member, answer }) => {
    const reached = answer?.view?.peers?.filter((peer) => peer.connected && peer.encrypted).map((peer) => peer.nodeId) ?? [];
    return ids.filter((id) => id !== member.id && !reached.includes(id)).map((id) => `${member.id} to ${id}`);
  });
  return open.length === 0
    ? undefined
    : `not encrypted from member ${open.slice(0, 5).join(', ')}${open.length > 5 ? ` and ${open.length - 5} more` : ''}`;
}

/** Why connections from before the last step may still be open: one of these conditions has not been true for long enough. */
function whyNotSettled(
  { nowMs, status }: PeerTlsInput,
  types: readonly ConditionType[] = ['ConfigApplied', 'PeersEncrypted'],
): string | undefined {
  for (const type of types) {
    const found = status.conditions?.find((condition) => condition.type === type);
    const sinceMs = found?.status === 'True' ? Date.parse(found.lastTransitionTime) : nowMs;
    if (nowMs - sinceMs < SETTLE_MS) return `allowing ${SETTLE_MS / 1000} s for earlier connections to close`;
  }
  return undefined;
}

/** Whether nodes already trust the new certificate, because the CA of the current one issued it. */
function hasSameIssuer(applied: PeerTlsSettings, wanted: Omit<PeerTlsSettings, 'mode'>): boolean {
  const prints = issuersOf(applied).map((issuer) => issuer.fingerprint256);
  return issuersOf({ certificate: wanted.certificate, ca: applied.ca }).some((issuer) => prints.includes(issuer.fingerprint256));
}

/** Certificates by fingerprint. */
function byFingerprint(text: string): ReadonlyMap<string, string> {
  return new Map(certificatesOf(text).map((certificate) => [certificate.fingerprint256, certificate.toString().trimEnd()]));
}

function change(settings: PeerTlsSettings | undefined, progress: string): PeerTlsPlan {
  return { settings, progress, changed: true };
}

function keep(settings: PeerTlsSettings | undefined, progress?: string): PeerTlsPlan {
  return { settings, progress, changed: false };
}
