/**
 * The step that places a cluster on nodes and plans its children.
 *
 * Member IDs and layout are decided once, because data placement depends on them. They come from the status or, if that was lost, from the
 * identity Secret. For a new cluster they are selected now and written to the status; pods follow in the next pass, after it was read back.
 */
import { MAX_MOVES } from '../../../node/layout/moves.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import type { Children } from '../../desired/desired.ts';
import { withPlacedPools } from '../../desired/layout.ts';
import { guardName } from '../../desired/names.ts';
import type { PeerTlsSettings } from '../../desired/peer-tls.ts';
import type { S3TlsSettings } from '../../desired/s3-tls.ts';
import { no, yes } from '../conditions.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { planDevices, type RdmaDevices } from '../health/devices.ts';
import { listMembers } from '../health/member-names.ts';
import { gatherMembers } from '../health/members.ts';
import { restrictsRdmaClients } from '../health/rdma-clients.ts';
import { whyNotCertified } from '../peer-tls/certificates.ts';
import type { KnownSecrets } from '../secrets/find-secrets.ts';
import type { Identity, Recorded } from '../secrets/identity.ts';
import { hasPods } from '../snapshot.ts';
import { lastTemplates } from '../templates.ts';
import { whyAmbiguous } from './adoption.ts';
import { checkPools, takenNodes } from './check-members.ts';
import { settleClaims } from './claims.ts';
import { type ClusterPlan, planCluster, whyTooLarge } from './plan-cluster.ts';
import { chooseRdma, recordedRdma, resourcesByPool } from './rdma.ts';

type ClusterInput = KnownSecrets & {
  readonly resource: OpenLakeCluster;
  readonly peerTls: PeerTlsSettings | undefined;
  readonly s3Tls: S3TlsSettings | undefined;
  readonly masterKeys: readonly string[];
};

/** A cluster whose members and layout are recorded in its status, with its desired children. */
export type PlacedCluster = {
  /** Without the pools that have no members. */
  readonly resource: OpenLakeCluster;
  readonly identity: Identity;
  readonly members: readonly MemberStatus[];
  readonly layout: LayoutStatus;
  readonly children: Children;
  readonly devices: RdmaDevices;
  /** Why its children could not be applied with more pools; undefined if they could. */
  readonly whyImpossible: (grown: Pick<PlacedCluster, 'members' | 'layout'>) => string | undefined;
};

/** The most that one weight of a move adds to the configuration. */
const WEIGHT_BYTES = 9;

const OUTDATED_IDENTITY = 'If it was decommissioned, the identity Secret is outdated: delete it to recover the layout from the drives';

/** The placed cluster; undefined while its nodes are not selected yet, or are unusable. */
export function placeMembers(draft: Draft, input: ClusterInput): PlacedCluster | undefined {
  const { identity } = input;
  const { isRecorded, ...known } = recordedMembers(draft, identity);
  // checkResource has seen only the layout in the status. A restored manifest may be older or newer than the identity Secret.
  const missing = checkPools(input.resource, known.layout);
  if (missing !== undefined) {
    draft.findings.SpecValid =
      input.resource.spec.adopt === undefined ? missing : no(missing.reason, `${missing.message}. ${OUTDATED_IDENTITY}`);
    return undefined;
  }
  const resource = withPlacedPools(input.resource, known.layout);
  if (isRecorded ? isDisputed(draft, known.members) : !isFree(draft, { resource, identity, members: known.members })) return undefined;
  const devices = chooseDevices(draft, { resource, known });
  const result = planChildren(draft, { ...input, resource, known, devices });
  draft.status.clusterId = identity.clusterId;
  draft.status.bootstrapped = known.bootstrapped;
  if (result.kind === 'blocked') {
    reportBlocked(draft, result);
    return undefined;
  }
  const { members, layout, children } = result;
  draft.status.members = gatherMembers(members, draft.snapshot);
  draft.status.rdmaReturns = [...devices.returns];
  const isGuess = resource.spec.adopt !== undefined && known.members.length === 0;
  draft.status.layout = isGuess ? { ...layout, provisional: true } : layout;
  const whyImpossible: PlacedCluster['whyImpossible'] = (grown) => {
    const uncertified =
      input.peerTls &&
      whyNotCertified(
        input.peerTls,
        grown.members.map(({ id }) => id),
      );
    if (uncertified !== undefined) return uncertified;
    const plan = planChildren(draft, { ...input, known: { ...known, members: grown.members, layout: grown.layout }, devices });
    return plan.kind === 'blocked' ? plan.message : whyTooLarge(plan, grown.layout.sets.length * MAX_MOVES * WEIGHT_BYTES);
  };
  if (isRecorded) return { resource, identity, members, layout, children, devices, whyImpossible };
  reportChosen(draft, { resource, identity, plan: result });
  return undefined;
}

/** The recorded members and layout of this cluster, with the current addresses of its nodes. */
function recordedMembers(draft: Draft, { clusterId, recorded }: Identity): Recorded & { readonly isRecorded: boolean } {
  const { cluster, nodes } = draft.snapshot;
  const { members, layout } = cluster.status;
  const isRecorded = members !== undefined && layout !== undefined && cluster.status.clusterId === clusterId;
  const known = isRecorded ? { members, layout } : recorded;
  return {
    isRecorded,
    members: known.members.map((member) => {
      const address = nodes.find((node) => node.name === member.nodeName)?.address ?? '';
      return address === '' ? member : { ...member, address };
    }),
    layout: known.layout,
    // If the status was lost, the identity Secret still knows that the cluster was in service.
    bootstrapped: draft.status.bootstrapped || (!isRecorded && recorded.bootstrapped),
  };
}

/** Whether another cluster chose the same nodes, before either of them has pods. */
function isDisputed(draft: Draft, members: readonly MemberStatus[]): boolean {
  const dispute = hasPods(draft.snapshot.children) ? undefined : settleClaims(members, draft.snapshot);
  if (dispute === undefined) return false;
  draft.findings.Reconciling = yes('Progressing', dispute.message);
  draft.requeueAfterMs = BUSY_MS;
  if (dispute.kind === 'yield') Object.assign(draft.status, { members: [], layout: undefined, sets: [] });
  return true;
}

/** Whether the nodes of a cluster to adopt are known, and no other cluster uses them. */
function isFree(
  draft: Draft,
  of: { readonly resource: OpenLakeCluster; readonly identity: Identity; readonly members: readonly MemberStatus[] },
): boolean {
  const { nodes } = draft.snapshot;
  const taken = takenNodes(of.members, nodes);
  const isUnknown = of.resource.spec.adopt !== undefined && of.members.length === 0;
  const ambiguity = isUnknown ? whyAmbiguous(of.resource, nodes) : undefined;
  const problem = taken.length > 0 ? taken.map(({ nodeName, reason }) => `${nodeName} ${reason}`).join('; ') : ambiguity;
  if (problem === undefined) return true;
  draft.findings.NodesEligible = no('NodesNotEligible', problem);
  draft.status.clusterId = of.identity.clusterId;
  if (taken.length > 0) draft.status.candidates = taken;
  return false;
}

function chooseDevices({ snapshot }: Draft, from: { readonly resource: OpenLakeCluster; readonly known: Recorded }): RdmaDevices {
  const { resource, known } = from;
  const { members } = known;
  const chosen = chooseRdma(resource.spec, { members, nodes: snapshot.nodes, recorded: recordedRdma(resource.spec, members, snapshot) });
  return planDevices(resourcesByPool(chosen), { resource, members, snapshot });
}

function planChildren(
  { snapshot, status }: Draft,
  input: ClusterInput & { readonly known: Recorded; readonly devices: RdmaDevices },
): ClusterPlan {
  const { resource, identity, credentials, kms, remotes, consoleSecret, peerTls, s3Tls, masterKeys, known, devices } = input;
  const { peerSecrets, adminToken } = identity;
  return planCluster({
    cluster: resource,
    candidates: snapshot.nodes,
    sets: status.sets,
    platform: snapshot.platform,
    templates: lastTemplates(resource, snapshot),
    secrets: { peerSecrets, adminToken, credentials, kms, remotes, consoleSecret, peerTls, s3Tls, masterKeys },
    hasUnnamedGuard: snapshot.children.some(({ kind, name }) => kind === 'Deployment' && name === guardName(resource, undefined)),
    restrictsRdmaClients: restrictsRdmaClients(status),
    rdmaResources: devices.asked,
    omittedResources: devices.leftOut,
    recorded: { clusterId: identity.clusterId, ...known },
  });
}

function reportBlocked(draft: Draft, { reason, message, rejected }: Extract<ClusterPlan, { kind: 'blocked' }>): void {
  draft.findings[reason === 'NodesNotEligible' ? 'NodesEligible' : 'SpecValid'] = no(reason, message);
  draft.status.candidates = rejected.map((candidate) => ({ ...candidate, reason: candidate.reason.slice(0, 1024) }));
}

/** Records the new members in the status, from which the next pass reads them. */
function reportChosen(
  draft: Draft,
  chosen: { readonly resource: OpenLakeCluster; readonly identity: Identity; readonly plan: Extract<ClusterPlan, { kind: 'apply' }> },
): void {
  const { members, warnings } = chosen.plan;
  const { spec } = chosen.resource;
  draft.status.rdma = chooseRdma(spec, { members, nodes: draft.snapshot.nodes, recorded: recordedRdma(spec, members, draft.snapshot) });
  const names = listMembers(members);
  draft.events.push({ type: 'Normal', reason: 'MembersChosen', message: `members of cluster ${chosen.identity.clusterId} are ${names}` });
  for (const message of warnings) draft.events.push({ type: 'Warning', reason: 'LayoutWarning', message });
  draft.findings.Reconciling = yes('Progressing', 'members are selected; creating pods next');
  draft.requeueAfterMs = 0;
}
