/** Passes whose certificate orders are carried out, on nodes that load each configuration at once. */
import { hashOfLaterKeys, LATER_FILE } from '../../../../node/config/later-keys.ts';
import { fulfil } from '../../../../operator/apply/sign-certificate.ts';
import { readAppliedClusterId, readAppliedHashes, readAppliedSecrets } from '../../../../operator/observe/applied-config.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedSecret, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { answersOf, carryOut, configHashes, freshSnapshot, revisionsOf, samplePod } from '../../sample-snapshot.ts';
import { filesOf, kinds } from '../pass-views.ts';

/** A resource without `spec.tls`, unless `fields` has it. */
export const newCluster = (fields: object = {}): Snapshot => freshSnapshot(({ spec }) => Object.assign(spec, { tls: {} }, fields));

export const secretOf = ({ secrets }: Snapshot, suffix: string): ObservedSecret | undefined =>
  secrets.find(({ name }) => name === `sample-${suffix}`);

export const without = (snapshot: Snapshot, names: RegExp): Snapshot => ({
  ...snapshot,
  secrets: snapshot.secrets.filter(({ name }) => !names.test(name)),
});

export const withSecret = (snapshot: Snapshot, secret: ObservedSecret): Snapshot => ({
  ...snapshot,
  secrets: [...snapshot.secrets.filter(({ name }) => name !== secret.name), secret],
});

/** The snapshot of the next pass, a minute later. */
export async function step(snapshot: Snapshot): Promise<Snapshot> {
  const pass = planPass(snapshot);
  const nowMs = snapshot.nowMs + 60_000;
  let next = { ...carryOut(snapshot, pass), nowMs };
  for (const action of pass.actions) {
    if (action.kind !== 'store-certificate') continue;
    const labels = { ...next.secrets.find(({ name }) => name === action.metadata.name)?.labels, ...action.metadata.labels };
    next = withSecret(next, { name: action.metadata.name, labels, data: await fulfil(action.order) });
  }
  if (!kinds(pass).includes('apply Secret sample-config')) return next;
  const files = filesOf(pass);
  const later = { hash: hashOfLaterKeys(files[LATER_FILE]), ignored: [] };
  const applied = readAppliedSecrets(files);
  const answers = answersOf(pass.status, {
    away: new Set(),
    nowMs,
    hashes: configHashes(pass.actions),
    encrypted: applied?.peerTls !== undefined,
  });
  return {
    ...next,
    applied,
    appliedClusterId: readAppliedClusterId(files),
    appliedHashes: readAppliedHashes(files),
    appliedLaterHash: later.hash,
    pods: (pass.status.members ?? []).map(({ nodeName, pool }) => samplePod(nodeName, { revision: revisionsOf(pass)[pool] ?? '' })),
    answers: new Map([...answers].map(([id, answer]) => [id, { ...answer, config: answer.config && { ...answer.config, later } }])),
  };
}

/** More passes than any change needs. `watch` sees the snapshot after each. */
export async function settle(snapshot: Snapshot, watch?: (next: Snapshot) => void): Promise<Snapshot> {
  let next = snapshot;
  for (let turn = 0; turn < 10; turn += 1) {
    next = await step(next);
    watch?.(next);
  }
  return next;
}

/** The modes that the nodes have, between them and for clients. */
export const modesOf = ({ applied }: Snapshot): string => `${applied?.peerTls?.mode ?? 'off'} ${applied?.s3Tls?.mode ?? 'off'}`;
