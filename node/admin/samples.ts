/** Converts the status of the data plane and the process into metric samples. */
import type { NodeConfig } from '../config/schema.ts';
import type { DriveStatus, EngineStatus, RdmaStatus } from '../engine/addon.ts';
import type { MetricKey, Sample } from '../metrics/definitions.ts';
import { cacheSamples } from './caches.ts';
import { healStates, hintsHeld } from './heal.ts';
import { linkSamples } from './link-samples.ts';
import { viewSlowMembers } from './slow-members.ts';

/** The samples of a status. */
export function engineSamples(status: EngineStatus): Sample[] {
  return [
    sample('cores', { state: 'configured' }, status.cores),
    sample('cores', { state: 'live' }, status.liveCores),
    sample('allocations', {}, status.work.allocations),
    sample('ioSubmissions', {}, status.work.submissions),
    sample('ringEnters', {}, status.work.ringEnters),
    sample('offloadedDigestBytes', {}, status.offloadedDigestBytes),
    sample('registeredBytes', {}, status.work.registeredBytes),
    sample('zeroCopyBytes', {}, status.work.zeroCopyBytes),
    sample('zeroCopyFallbacks', {}, status.work.zeroCopyFallbacks),
    sample('connections', {}, status.connections),
    sample('connectionsTotal', {}, status.connectionsTotal),
    sample('controlWaiting', {}, status.controlWaiting),
    sample('controlRefused', {}, status.controlRefused),
    ...status.operations.flatMap(({ name: operation, ...counters }) => [
      sample('requests', { operation }, counters.requests),
      sample('requestErrors', { operation }, counters.errors),
      sample('requestSeconds', { operation }, counters.microseconds / 1e6),
      sample('requestBytes', { operation }, counters.requestBytes),
      sample('responseBytes', { operation }, counters.responseBytes),
    ]),
    ...requestLatencies(status),
    ...status.abortedResponses.map(({ name: cause, value }) => sample('abortedResponses', { cause }, value)),
    ...(['read', 'write', 'other'] as const).map((kind) => sample('slotCalls', { kind }, status.slotCalls[kind])),
    sample('hedgedReads', {}, status.degradedReads.hedged),
    sample('failedDriveReads', {}, status.degradedReads.failed),
    sample('readRepairs', {}, status.degradedReads.repairs),
    sample('damagedBlocksRead', {}, status.degradedReads.damagedBlocks),
    sample('reconstructedBlocks', {}, status.degradedReads.reconstructedBlocks),
    ...status.peers.flatMap((peer) => [
      sample('peerConnected', { peer: String(peer.node) }, peer.connected ? 1 : 0),
      sample('peerEncrypted', { peer: String(peer.node) }, peer.encrypted ? 1 : 0),
      ...(peer.connected ? [sample('peerRoundTripSeconds', { peer: String(peer.node) }, peer.roundTripUs / 1e6)] : []),
      sample('peerRdmaBytes', { peer: String(peer.node), direction: 'received' }, peer.rdmaReceivedBytes),
      sample('peerRdmaBytes', { peer: String(peer.node), direction: 'sent' }, peer.rdmaSentBytes),
      sample('peerRdmaBytes', { peer: String(peer.node), direction: 'delivered' }, peer.rdmaDeliveredBytes),
      sample('peerRdmaFailures', { peer: String(peer.node) }, peer.rdmaFailures),
    ]),
    ...viewSlowMembers(status).map(({ node, cause, drive }) =>
      sample('memberSlow', { peer: String(node), cause: cause.toLowerCase(), drive: cause === 'Drive' ? String(drive) : '' }, 1),
    ),
    ...portSamples(status),
    ...status.drives.flatMap(driveSamples),
    ...cacheSamples(status),
    ...linkSamples(status),
    sample('spareDrives', { state: 'available' }, status.spares.filter(({ problem }) => problem === '').length),
    sample('spareDrives', { state: 'unusable' }, status.spares.filter(({ problem }) => problem !== '').length),
    ...status.rebalance.flatMap(rebalanceSamples),
    ...rdmaSamples(status.rdma),
    ...status.direct.requests.map(({ name: outcome, value }) => sample('directRequests', { outcome }, value)),
    sample('directTransfer', { direction: 'sent' }, status.direct.sentBytes),
    sample('directTransfer', { direction: 'received' }, status.direct.receivedBytes),
    sample('directHandovers', {}, status.direct.handovers),
    sample('hintsHeld', {}, hintsHeld(status)),
  ];
}

function rebalanceSamples(progress: EngineStatus['rebalance'][number]): Sample[] {
  const set = String(progress.set);
  return [
    sample('rebalanceMoved', { set }, progress.movedBytes),
    sample('rebalancePlanned', { set }, progress.plannedBytes),
    sample('rebalanceStuck', { set }, progress.stuck.length),
    ...(progress.waiting ? [sample('rebalanceWaiting', { set, reason: progress.waiting }, 1)] : []),
    sample('rebalanceSeals', { set }, progress.seals),
    sample('rebalanceLiftedSeals', { set }, progress.liftedSeals),
    sample('rebalanceSealed', { set }, progress.sealedMs / 1000),
  ];
}

type Network = Pick<NodeConfig, 'network'>;

export function transfersOf({ transfers }: Pick<EngineStatus, 'transfers'>, { network }: Network): EngineStatus['transfers'] {
  // The data plane is not told why it has no device, and only a missing one may alert.
  const isOff = network?.rdma === 'off' || network?.rdma_links === 'off';
  return transfers.map((count) => (isOff && count.reason === 'no_device' ? { ...count, reason: 'links_off' } : count));
}

export function transferSamples(status: EngineStatus, config: Network): Sample[] {
  return transfersOf(status, config).map(({ flow, path, reason, bytes }) => sample('transferBytes', { flow, path, reason }, bytes));
}

function portSamples({ port }: EngineStatus): Sample[] {
  return [
    sample('receiveWindow', {}, port.windowBytes),
    sample('inFlightBytes', {}, port.inFlightBytes),
    ...port.grants.flatMap(({ urgency, bytes, waited, waitSeconds }) => [
      sample('grantedBytes', { urgency }, bytes),
      sample('delayedGrants', { urgency }, waited),
      sample('grantWaitSeconds', { urgency }, waitSeconds),
    ]),
  ];
}

function requestLatencies({ latencies: { boundsUs, operations } }: EngineStatus): Sample[] {
  return operations.flatMap(({ operation, buckets, microseconds, slow }) => {
    let count = 0;
    const below = buckets.map((requests, bucket) => {
      count += requests;
      const boundUs = boundsUs[bucket];
      return sample('requestLatency', { operation, le: boundUs === undefined ? '+Inf' : String(boundUs / 1e6) }, count, 'bucket');
    });
    return [
      ...below,
      sample('requestLatency', { operation }, count, 'count'),
      sample('requestLatency', { operation }, microseconds / 1e6, 'sum'),
      sample('slowRequests', { operation }, slow),
    ];
  });
}

function rdmaSamples({ requests, writtenBytes, readBytes, devices, pinnedBytes, registrations }: RdmaStatus): Sample[] {
  return [
    ...requests.map(({ name: outcome, value }) => sample('rdmaRequests', { outcome }, value)),
    sample('rdmaTransfer', { direction: 'write' }, writtenBytes),
    sample('rdmaTransfer', { direction: 'read' }, readBytes),
    ...devices.map(({ name: device, provider, endpoints }) => sample('rdmaEndpoints', { device, provider }, endpoints)),
    sample('rdmaPinned', {}, pinnedBytes),
    sample('rdmaRegistrations', {}, registrations),
  ];
}

/** CPU time of the process. */
export function cpuSamples(): Sample[] {
  const { user, system } = process.cpuUsage();
  return [sample('cpuSeconds', { mode: 'user' }, user / 1e6), sample('cpuSeconds', { mode: 'system' }, system / 1e6)];
}

/** Counters of healing, scrub and lifecycle rules by their names in the engine: metric and further labels. */
const BY_NAME: Readonly<Record<string, readonly [MetricKey, Readonly<Record<string, string>>]>> = {
  heal_objects_total: ['healObjects', {}],
  heal_bytes_total: ['healBytes', {}],
  heal_failed_total: ['healFailures', {}],
  heal_objects_left: ['healObjectsLeft', {}],
  heal_bytes_left: ['healBytesLeft', {}],
  heal_seconds_left: ['healSecondsLeft', {}],
  heal_throttled: ['healThrottled', {}],
  heal_hints_waiting: ['healWaiting', { kind: 'hints' }],
  heal_damaged_waiting: ['healWaiting', { kind: 'damaged' }],
  heal_unrecoverable: ['healUnrecoverable', {}],
  heal_shards_least: ['healShards', { kind: 'least' }],
  heal_shards_all: ['healShards', { kind: 'all' }],
  scrub_objects_total: ['scrubObjects', {}],
  discarded_bytes: ['driveDiscarded', {}],
  discard_pending_bytes: ['driveDiscardPending', {}],
  scrub_bytes_total: ['scrubBytes', {}],
  scrub_damaged_total: ['scrubDamaged', {}],
  scrub_differences_total: ['scrubDifferences', {}],
  scrub_passes_total: ['scrubPasses', {}],
  lifecycle_objects_total: ['lifecycleRemoved', { kind: 'objects' }],
  lifecycle_versions_total: ['lifecycleRemoved', { kind: 'versions' }],
  lifecycle_markers_total: ['lifecycleRemoved', { kind: 'markers' }],
  lifecycle_uploads_total: ['lifecycleRemoved', { kind: 'uploads' }],
  lifecycle_failed_total: ['lifecycleFailures', {}],
  lifecycle_passes_total: ['lifecyclePasses', {}],
};

function driveSamples(status: DriveStatus): Sample[] {
  const drive = String(status.index);
  const healthy = sample('driveState', { drive, set: String(status.set), slot: String(status.slot) }, status.state === 'Healthy' ? 1 : 0);
  const counters = status.counters.flatMap(({ name, value }) => {
    const latency = /^(read|write|flush)_latency_(?:le_(?:(\d+)us|inf)|us)$/.exec(name);
    if (latency) return latencySamples(latency, drive, value);
    const memory = /^memory_(limit_)?([a-z]+)_bytes$/.exec(name);
    if (memory) return memorySample(memory, drive, value);
    const named = BY_NAME[name];
    if (named !== undefined) return sample(named[0], { drive, ...named[1] }, value);
    switch (name) {
      // Exported once per node.
      case 'hints_held':
      // Estimates for the plan of a move.
      case 'live_bytes':
      case 'record_bytes':
        return [];
      case 'lifecycle_ended_ms':
        return sample('lifecycleEnded', { drive }, value / 1000);
      case 'scrub_due_ms':
        return value === 0 ? [] : sample('scrubDue', { drive }, value / 1000);
      case 'wear_percent':
        return sample('driveWear', { drive }, value / 100);
      case 'rebuild_segments_left':
        return sample('driveRebuild', { drive }, value);
      case 'full':
        return sample('driveFull', { drive }, value);
      case 'keys':
        return sample('driveKeys', { drive }, value);
      case 'capacity_bytes':
      case 'used_bytes':
      case 'borrowed_bytes':
        return sample('driveBytes', { drive, kind: name.replace('_bytes', '') }, value);
      case 'read_bytes':
      case 'written_bytes':
        return sample('driveTransfer', { drive, direction: name === 'read_bytes' ? 'read' : 'write' }, value);
      default:
        return sample('driveOperations', { drive, kind: name }, value);
    }
  });
  return [healthy, sample('redundancy', { drive, state: healStates(status).redundancy.toLowerCase() }, 1), ...counters];
}

/** The series of a histogram, from a counter's name: the operation, and the bucket's bound in microseconds. */
function latencySamples([name, operation = '', boundUs]: RegExpExecArray, drive: string, value: number): Sample[] {
  if (name.endsWith('_latency_us')) return [sample('driveLatency', { drive, operation }, value / 1e6, 'sum')];
  if (boundUs !== undefined) return [sample('driveLatency', { drive, operation, le: String(Number(boundUs) / 1e6) }, value, 'bucket')];
  return [
    sample('driveLatency', { drive, operation, le: '+Inf' }, value, 'bucket'),
    sample('driveLatency', { drive, operation }, value, 'count'),
  ];
}

function memorySample([, limit, name = '']: RegExpExecArray, drive: string, value: number): Sample {
  return limit ? sample('driveMemoryLimit', { drive, pool: name }, value) : sample('driveMemory', { drive, part: name }, value);
}

export function sample(metric: MetricKey, labels: Readonly<Record<string, string>>, value: number, series?: Sample['series']): Sample {
  return { metric, labels, value, ...(series && { series }) };
}
