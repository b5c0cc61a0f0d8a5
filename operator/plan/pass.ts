/**
 * One reconcile pass: a pure function from a snapshot to actions, status and Events.
 *
 * Decisions that must not be made twice (members, layout, replacements, restarts) are written to the status in one pass and acted on in the
 * next, after they were read back. The operator may therefore be killed at any moment.
 */
import { FINALIZER } from '../api/annotations.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { ConditionType } from '../api/reasons.ts';
import { withTlsDefaults } from '../desired/tls-mode.ts';
import type { Pass } from './actions.ts';
import { checkGuards } from './children/check-guards.ts';
import { withoutPlaintextIngress } from './children/plaintext-ingress.ts';
import { exposeStorageNetwork } from './children/storage-service.ts';
import { writeChildren } from './children/write-children.ts';
import { type Findings, yes } from './conditions.ts';
import { planDeletion } from './deletion.ts';
import { BUSY_MS, beginDraft, type Draft, STEADY_MS } from './draft.ts';
import { compareStatus } from './events.ts';
import { isStopped } from './health/members.ts';
import { type SetHealth, withObjects, withStoppedNodes } from './health/sets.ts';
import { issueCertificates } from './issuer/issue-certificates.ts';
import { decideTlsDefaults } from './issuer/tls-default.ts';
import { checkNodes } from './members/check-nodes.ts';
import { placeMembers } from './members/place-members.ts';
import { recoverMembers } from './members/recover-members.ts';
import { changePeerTls } from './peer-tls/change-peer-tls.ts';
import { changePools } from './pools/change-pools.ts';
import { replaceMembers } from './replace/replace-members.ts';
import { checkRelease, findOldNodes } from './resource/check-release.ts';
import { checkResource, listRefusedPools, stopWaitingForMembers } from './resource/check-resource.ts';
import { planRestart, restartPods } from './restart/plan-restart.ts';
import { changeS3Tls } from './s3-tls/change-s3-tls.ts';
import { changeMasterKeys } from './secrets/change-master-keys.ts';
import { findSecrets } from './secrets/find-secrets.ts';
import type { Snapshot } from './snapshot.ts';
import { buildStatus, describeKept } from './status.ts';

/** The pass for a snapshot; `failure` is the error that kept the previous one from being applied. */
export function planPass(snapshot: Snapshot, failure?: Findings): Pass {
  const draft = beginDraft(snapshot);
  if (snapshot.cluster.deleting) removeCluster(draft);
  else runCluster(draft, { hasFailed: failure !== undefined });
  const sets = reportedSets(draft);
  const status = buildStatus({ ...draft.status, sets, findings: { ...draft.findings, ...failure } });
  const paused = draft.status.spec?.paused === true && !snapshot.cluster.deleting;
  return {
    actions: paused ? [] : draft.actions,
    status,
    sets,
    events: [...(paused ? [] : draft.events), ...compareStatus(snapshot.cluster.status, status)],
    successors: paused ? undefined : draft.successors,
    requeueAfterMs: paused ? STEADY_MS : draft.requeueAfterMs,
  };
}

/** The sets of the status. The decisions of the pass rest on the reports of nodes alone. */
function reportedSets({ status: { bootstrapped, sets, layout, members } }: Draft): readonly SetHealth[] {
  const stopped = members.filter(isStopped).map(({ member }) => member.id);
  return withStoppedNodes(bootstrapped ? withObjects(sets, layout) : sets, { stopped, bootstrapped });
}

/** The steps of a pass. A step that must wait, or requires an administrator, returns undefined and ends the pass. */
function runCluster(draft: Draft, { hasFailed }: { readonly hasFailed: boolean }): void {
  if (draft.snapshot.cluster.finalizers.includes(FINALIZER)) draft.actions.push({ kind: 'remove-finalizer' });

  const resource = checkResource(draft);
  const oldNodes = findOldNodes(draft.snapshot, draft.status.spec);
  draft.status.oldRelease = oldNodes?.release;
  if (resource === undefined) return;
  const unsupported = checkRelease(draft.snapshot, resource.spec, oldNodes);
  if (unsupported !== undefined) {
    draft.findings.Stalled = unsupported;
    return;
  }
  stopWaitingForMembers(draft, resource);
  exposeStorageNetwork(draft, resource);

  const secrets = findSecrets(draft, resource);
  if (secrets === undefined) return checkCertificates(draft, resource);
  markChecked(draft, 'RemotesValid');

  const { tlsDefault, s3Certificate } = decideTlsDefaults(draft.snapshot, { resource, identity: secrets.identity });
  Object.assign(draft.status, { tlsDefault, s3Certificate });
  const secured = withTlsDefaults(resource, { tlsDefault, s3Certificate });
  const issued = issueCertificates(draft, secured);
  const peerTls = changePeerTls(draft, secured, issued.peer);
  const s3Tls = changeS3Tls(draft, secured, issued.s3);
  if (peerTls === undefined || s3Tls === undefined) return;

  const masterKeys = changeMasterKeys(draft, { resource, clusterId: secrets.identity.clusterId });
  if (masterKeys === undefined) return;
  markChecked(draft, 'CredentialsValid');

  const published = withoutPlaintextIngress(draft, resource);
  const cluster = placeMembers(draft, { resource: published, ...secrets, peerTls: peerTls.settings, s3Tls: s3Tls.settings, masterKeys });
  if (cluster === undefined) return;
  checkNodes(draft, cluster);
  markChecked(draft, 'SpecValid', 'NodesEligible', 'MembershipStable');
  const guards = checkGuards(draft, cluster);
  if (guards !== undefined) draft.findings.DrainProtected = guards;
  if (recoverMembers(draft, cluster)) return;

  const restarts = planRestart(draft, cluster);
  writeChildren(draft, cluster);
  if (!hasFailed) markChecked(draft, 'ConfigApplied');
  markChecked(draft, 'UpgradeSafe');
  if (restarts !== undefined) restartPods(draft, restarts);
  // Last, because the children follow them in the next pass. No member moves while the children that fence its old node cannot be applied.
  if (!hasFailed) replaceMembers(draft, cluster);
  changePools(draft, cluster, { resource, mayChange: !hasFailed });
  listRefusedPools(draft);
}

/** If the pass ends for a late Secret, a malformed certificate is reported nevertheless. What the steps decide is discarded. */
function checkCertificates({ snapshot, findings }: Draft, resource: OpenLakeCluster): void {
  if (findings.CredentialsValid?.isLate !== true) return;
  const trial = beginDraft(snapshot);
  changePeerTls(trial, resource);
  changeS3Tls(trial, resource);
  const found = trial.findings.CertificatesValid;
  if (found?.status === false && found.isLate !== true) findings.CertificatesValid = found;
}

function markChecked({ status }: Draft, ...types: readonly ConditionType[]): void {
  status.checked = [...status.checked, ...types];
}

function removeCluster(draft: Draft): void {
  const { actions, waitingFor } = planDeletion(draft.snapshot);
  draft.actions.push(...actions);
  const waiting = waitingFor.length === 0 ? 'deleting child objects' : `waiting for pods to terminate: ${waitingFor.join(', ')}`;
  draft.findings.Reconciling = yes('Deleting', `${describeKept(draft.snapshot.cluster.status.clusterId)}; ${waiting}`);
  draft.requeueAfterMs = BUSY_MS;
}
