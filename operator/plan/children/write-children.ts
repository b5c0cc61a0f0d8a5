/** The step that applies everything that should exist for a cluster. */
import { bytesOf } from '../../desired/config.ts';
import { storageName } from '../../desired/names.ts';
import type { Draft } from '../draft.ts';
import { sumOfHashes } from '../health/newest-config.ts';
import type { PlacedCluster } from '../members/place-members.ts';
import { identitySecret } from '../secrets/identity.ts';
import { withTlsDefault } from '../secrets/own-secret.ts';
import { childActions, heldTemplates } from './children.ts';
import { notifyKubelets } from './config-refresh.ts';
import { keepGuardProbes } from './guard-probes.ts';
import { spareTaintedNodes } from './tainted-nodes.ts';

export function writeChildren(draft: Draft, { resource, identity, members, layout, children }: PlacedCluster): void {
  const { snapshot, actions, status } = draft;
  const recorded = { members, layout, bootstrapped: status.bootstrapped };
  status.config = { hash: sumOfHashes([...children.configHashes.values()]), bytes: bytesOf(children.config.stringData) };
  const secret = identitySecret(snapshot.cluster, { ...identity, recorded });
  actions.push({ kind: 'apply', object: withTlsDefault(secret, status.tlsDefault), owned: false });
  const probed = keepGuardProbes(children, status.members, snapshot);
  const spared = spareTaintedNodes(probed, { members: status.members, guards: snapshot.guards ?? [] });
  // storage-service.ts applies these.
  const kept = resource.spec.network.storageNetworks === undefined ? undefined : storageName(resource.metadata);
  const observed = snapshot.children.filter(({ kind, name }) => name !== kept || !['Service', 'EndpointSlice'].includes(kind));
  actions.push(...childActions(spared, observed, heldTemplates(spared, snapshot.children, status)));
  // After the configuration Secret, so that a kubelet that syncs immediately finds the new content.
  actions.push(...notifyKubelets(status.members, { nowMs: snapshot.nowMs, newest: children }));
}
