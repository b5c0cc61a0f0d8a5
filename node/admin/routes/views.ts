/** The `/v1` routes for status, configuration and draining, which need the admin token. */

import { Type } from 'typebox';
import { masterKeysOf } from '../../config/master-keys.ts';
import { recommendedMemoryBytes } from '../../config/memory.ts';
import type { EngineStatus, RdmaStatus } from '../../engine/addon.ts';
import { slotOf } from '../../engine/engine-config.ts';
import { readFrames } from '../../rdma/frames.ts';
import { bucketLabel } from '../bucket-labels.ts';
import { BucketNames } from '../bucket-names.ts';
import { viewCache } from '../caches.ts';
import { counterOf, hintsHeld, viewHeal } from '../heal.ts';
import { viewLifecycle } from '../lifecycle.ts';
import { viewLinks } from '../links.ts';
import { LoadView } from '../load-schema.ts';
import { isNic, shortageOf } from '../memory-advice.ts';
import type { NodeState } from '../node-state.ts';
import { viewRebalance } from '../rebalance.ts';
import { RemainsQuery, viewRemains } from '../remains.ts';
import {
  BucketsView,
  ConfigView,
  DrainView,
  type DriveView,
  ErrorView,
  HealView,
  HostView,
  InfoView,
  LifecycleView,
  type RdmaView,
  RebalanceView,
  RemainsView,
  SetsView,
  SurveyView,
} from '../schemas.ts';
import { viewOwnSets, viewSets } from '../sets.ts';
import { slowMembersField } from '../slow-members.ts';
import type { TypedServer } from './health.ts';

const SetsQuery = Type.Object({ scope: Type.Enum(['all', 'own'], { default: 'all' }) });

const security = [{ token: [] }];
const responses = <T>(view: T): { readonly 200: T; readonly 401: typeof ErrorView } => ({ 200: view, 401: ErrorView });

/** /info, /sets, /heal, /rebalance, /buckets, /load, /lifecycle, /config, /host, /survey, /remains, /drain */
export function addViewRoutes(server: TypedServer, state: NodeState): void {
  server.get(
    '/info',
    { schema: { summary: 'Version, I/O engine, drives and RDMA', security, response: responses(InfoView) } },
    async () => {
      const config = state.config();
      const status = await state.status();
      const recommended = recommendedMemoryBytes(config.drives);
      const memoryShortage = shortageOf(config, status);
      const links = viewLinks(status);
      const unrestrictedRoles = [...(state.unrestrictedRoles?.() ?? [])];
      const newDevices = state.newRdmaDevices?.();
      return {
        node: { id: config.node.id, name: config.node.name },
        version: state.version,
        engine: { kind: status.engineKind, reason: status.engineReason },
        rdma: { ...viewRdma(status.rdma, state.nicUses?.()), ...(newDevices && { newDevices }) },
        ...(state.network && { network: state.network() }),
        cores: status.cores,
        ...(recommended > config.io.memory_bytes && { recommendedMemoryBytes: recommended }),
        ...(memoryShortage && { memoryShortage }),
        transfers: state.recentTransfers(status),
        uptimeSeconds: state.uptimeSeconds(),
        ready: state.readiness().ready,
        drives: viewDrives(state, status).filter(({ index }) => config.drives[index]?.spare !== true),
        ...(status.spares.length === 0 ? {} : { spares: [...status.spares] }),
        ...(links.length > 0 && { links }),
        ...(unrestrictedRoles.length > 0 && { unrestrictedRoles }),
        cluster: { id: config.cluster.id, name: config.cluster.name, bootstrapped: state.isBootstrapped() },
      };
    },
  );

  server.get(
    '/sets',
    { schema: { summary: "This node's view of the erasure sets", security, querystring: SetsQuery, response: responses(SetsView) } },
    async ({ query: { scope } }) => {
      // The operator asks every node for its own sets, and merges them itself.
      const peerDrives = scope === 'own' ? undefined : await state.peerDrives?.();
      const status = await state.status();
      const peers = status.peers.map(({ node: nodeId, connected, encrypted }) => ({ nodeId, connected, encrypted }));
      const config = state.config();
      const sets = scope === 'own' ? viewOwnSets(config, status) : { sets: viewSets(config, status, peerDrives) };
      return { ...sets, hintsHeld: hintsHeld(status), peers, ...slowMembersField(status) };
    },
  );

  server.get('/heal', { schema: { summary: 'Healing progress by drive', security, response: responses(HealView) } }, async () =>
    viewHeal(await state.status()),
  );

  const names = new BucketNames(() => state.primitives?.());
  server.get(
    '/rebalance',
    { schema: { summary: 'Progress of moves between pools', security, response: responses(RebalanceView) } },
    async () => await viewRebalance(state, names),
  );

  server.get('/buckets', { schema: { summary: 'Usage and quota by bucket', security, response: responses(BucketsView) } }, async () => {
    const { buckets, missingSets } = await state.usage();
    const views = buckets.map(({ maxObjects = null, maxBytes = null, cache, ...usage }) => {
      const aliases = { olderVersions: usage.noncurrentVersions, olderVersionBytes: usage.noncurrentVersionBytes };
      const metricsLabel = bucketLabel(usage.name, state.config());
      return { ...usage, ...aliases, metricsLabel, maxObjects, maxBytes, ...(cache && { cache: viewCache(cache) }) };
    });
    return { buckets: views, missingSets };
  });

  server.get('/load', { schema: { summary: 'The busiest users and buckets', security, response: responses(LoadView) } }, async () => {
    const load = await state.clusterLoad();
    return { ...load, users: [...load.users], buckets: [...load.buckets] };
  });

  server.get('/lifecycle', { schema: { summary: 'Removals by lifecycle rules', security, response: responses(LifecycleView) } }, async () =>
    viewLifecycle(await state.status()),
  );

  server.get('/config', { schema: { summary: 'The applied configuration', security, response: responses(ConfigView) } }, () => {
    const { hash, restartKeys, refusal, later } = state.configState();
    const { layout, encryption } = state.config();
    return {
      hash,
      epoch: layout.epoch,
      restartKeys: [...restartKeys],
      refusal,
      later: { hash: later?.hash ?? '', ignored: [...(later?.ignored ?? [])] },
      masterKeys: masterKeysOf(encryption?.keys).map(({ id }) => id),
    };
  });

  server.get(
    '/host',
    { schema: { summary: 'Settings that all hosts must share', security, response: { ...responses(HostView), 404: ErrorView } } },
    async (_request, reply) => {
      const view = state.host?.();
      if (view !== undefined) return view;
      return await reply.code(404).send({ error: 'This node is managed by an operator and has no host configuration' });
    },
  );

  server.get(
    '/survey',
    { schema: { summary: 'The layout that the drives store', security, response: { ...responses(SurveyView), 404: ErrorView } } },
    async (_request, reply) => {
      const surveys = state.surveys?.();
      if (surveys !== undefined) return { surveys };
      return await reply.code(404).send({ error: 'The layout of this node is not provisional, or its drives were not read yet' });
    },
  );

  server.get(
    '/remains',
    { schema: { summary: 'The objects of a lost set', security, querystring: RemainsQuery, response: responses(RemainsView) } },
    async ({ query }) => await viewRemains(state, query),
  );

  const response = responses(Type.Object({ accepted: Type.Boolean() }));
  server.post('/accept-rollback', { schema: { summary: 'Lets rolled back drives serve their old state', security, response } }, () => {
    state.acceptRollbacks();
    return { accepted: true };
  });

  server.post('/drain', { schema: { summary: 'Shuts the node down gracefully', security, response: responses(DrainView) } }, () => {
    state.drain();
    return { draining: true };
  });
}

function viewRdma({ loaded, reason, devices, reasons }: RdmaStatus, uses: string | undefined): RdmaView {
  return {
    loaded,
    reason,
    // RDMA NICs first.
    devices: devices
      .toSorted((left, right) => Number(isNic(right)) - Number(isNic(left)))
      .map(({ name, provider, endpoints }) => ({ name, provider, endpoints })),
    ...(uses !== undefined && { uses }),
    declined: reasons.map(({ name, value }) => ({ reason: name, requests: value })),
    frames: [...readFrames()],
  };
}

function viewDrives(state: NodeState, status: EngineStatus): DriveView[] {
  const config = state.config();
  return config.drives.map((drive, index) => {
    const seen = status.drives.find((candidate) => candidate.index === index);
    const place = slotOf(config, index);
    const counter = (name: string): number => (seen === undefined ? 0 : counterOf(seen, name));
    return {
      index,
      path: seen?.path ?? drive.path ?? drive.device ?? '',
      state: seen?.state ?? 'Unused',
      reason: seen?.reason ?? 'no set uses this drive',
      warnings: [...(seen?.warnings ?? [])],
      setId: place?.set ?? null,
      slot: place?.slot ?? null,
      capacityBytes: counter('capacity_bytes'),
      usedBytes: counter('used_bytes'),
      full: counter('full') === 1,
      durabilityClass: seen?.durabilityClass ?? '',
    };
  });
}
