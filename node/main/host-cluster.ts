/**
 * Decides whether blank disks are new or lost, in a cluster without an operator.
 *
 *     recorded as `whole`        a later start: a blank disk is a lost one
 *     recorded as forming        the first start continues; blank disks are new
 *     no record                  if another host has a record, or the disks belong to a cluster: as above, and recorded now
 *                                otherwise a new cluster, once every host reports no record, no problem and the same settings
 *
 * `whole` means that all disks of all hosts have served at the same time. Until then a blank disk is new, unless its own
 * host has recorded that all of its disks served.
 */
import type { HostView } from '../admin/schemas.ts';
import { describeProblem } from '../config/check.ts';
import { changedSettings, type HostRecord, readHostRecord, writeHostRecord } from '../config/host/record.ts';
import { fixedSettings, hostSettings } from '../config/host/settings.ts';
import type { DriveConfig, NodeConfig } from '../config/schema.ts';
import { every, within } from '../engine/clock.ts';
import { type Disk, inspectDisk } from './disks.ts';
import type { Log } from './log.ts';
import { askHosts, redundantHosts } from './other-hosts.ts';

const ASK_EVERY_MS = 1_000;
const LOOK_EVERY_MS = 2_000;
/** The share of a filesystem's free space that is divided among the disks on it. */
const SHARED_PART = 0.9;

/** The values that override the configuration when the drives are opened. */
export type Opening = Pick<NodeConfig, 'cluster' | 'drives'>;

export class HostCluster {
  readonly #file: string;
  readonly #log: Log;
  #record: HostRecord | undefined;
  #problem = 'it is starting';
  #waiting = '';

  /** `file` is the configuration's. */
  constructor(file: string, log: Log) {
    this.#file = file;
    this.#log = log;
    this.#record = readHostRecord(file);
  }

  /** This host's record of its cluster. */
  get record(): HostRecord | undefined {
    return this.#record;
  }

  /** What the start waits for, if anything. */
  get waiting(): string {
    return this.#waiting;
  }

  /** The response of GET /v1/host. */
  view(config: NodeConfig): HostView {
    const formed = this.#record === undefined ? {} : { formed: this.#record };
    return { node: config.node.id, problem: this.#problem, ...formed, settings: hostSettings(config) };
  }

  /** Waits, while `isWanted`, until blank disks can be classified. `config` returns the applied configuration. */
  async settle(config: () => NodeConfig, isWanted: () => boolean): Promise<Opening> {
    let disks: readonly Disk[] = [];
    while (isWanted()) {
      disks = await Promise.all(config().drives.map((drive) => inspectDisk(drive.path ?? '')));
      if (await this.#isClear(config(), disks)) break;
      await within(ASK_EVERY_MS, new Promise(() => undefined));
    }
    this.#waiting = '';
    const { cluster, drives } = config();
    return {
      cluster: { ...cluster, id: this.#record?.cluster ?? cluster.id, bootstrap: !this.#hasServed() },
      drives: drives.map((drive, index) => openingOf(drive, disks, index)),
    };
  }

  /** Logs disagreements with other hosts until disposed, which explains why a node cannot join. */
  watchOthers(config: () => NodeConfig): Disposable {
    const ask = async (): Promise<void> => {
      const answers = await askHosts(config());
      this.#report(answers.filter(({ view }) => view !== undefined).map(({ problem }) => problem));
    };
    return every(LOOK_EVERY_MS, () => void ask(), { background: true });
  }

  /** Records when all disks have served: first those of this host, then those of all hosts. */
  watchRedundancy(config: () => NodeConfig): void {
    const look = async (): Promise<void> => {
      const record = this.#record;
      if (record === undefined || record.whole) return looking[Symbol.dispose]();
      const whole = await redundantHosts(config());
      const next = { ...record, served: record.served || whole.has(config().node.id), whole: whole.size === config().nodes.length };
      if (this.#record !== record || (next.served === record.served && !next.whole)) return;
      this.#save(next);
      if (next.whole) this.#log.info('all disks of all hosts are serving: from now on a blank disk is treated as lost');
    };
    const looking = every(LOOK_EVERY_MS, () => void look().catch((error: unknown) => this.#log.error(String(error))), { background: true });
  }

  /** Whether a blank disk of this host is a lost one. */
  #hasServed(): boolean {
    return this.#record?.whole === true || this.#record?.served === true;
  }

  async #isClear(config: NodeConfig, disks: readonly Disk[]): Promise<boolean> {
    if (this.#hasServed()) return true;
    const held = new Set(disks.flatMap((disk) => (disk.kind === 'ours' ? [disk.cluster] : [])));
    this.#problem = this.#record === undefined && held.size === 0 ? newClusterProblem(config, disks) : '';
    const answers = await askHosts(config);
    const formed = answers.map(({ view }) => view?.formed).find((record) => record?.whole === true);
    if (formed !== undefined) return this.#adopt(config, formed);
    if (this.#record !== undefined) return true;
    const [cluster] = held;
    if (cluster !== undefined) {
      if (held.size > 1) throw new Error(`The disks of this host belong to different clusters: ${[...held].join(', ')}`);
      return this.#adopt(config, { cluster, whole: true, served: true, settings: fixedSettings(hostSettings(config)) });
    }
    const problems = [this.#problem, ...answers.map(({ problem }) => problem)].filter((problem) => problem !== '');
    this.#report(problems);
    if (problems.length > 0) return false;
    this.#save({ cluster: config.cluster.id, whole: false, served: false, settings: fixedSettings(hostSettings(config)) });
    this.#log.info('forming a new cluster', { hosts: config.nodes.length, cluster: config.cluster.id });
    return true;
  }

  /** Joins an existing cluster of which this host had no record. */
  #adopt(config: NodeConfig, record: HostRecord): true {
    const changed = changedSettings({ ...config, cluster: { ...config.cluster, id: record.cluster } }, record);
    if (changed.length > 0) throw new Error(changed.map(describeProblem).join('; '));
    this.#save(record);
    this.#log.info('the cluster already exists: blank disks of this host are treated as lost', { cluster: record.cluster });
    return true;
  }

  #save(record: HostRecord): void {
    writeHostRecord(this.#file, record);
    this.#record = record;
  }

  /** Logs only changes. */
  #report(problems: readonly string[]): void {
    const text = problems.filter((problem) => problem !== '').join('; ');
    if (text !== '' && text !== this.#waiting) this.#log.warn('waiting for the hosts of the cluster', { reason: text });
    this.#waiting = text;
  }
}

/** Why these disks cannot be part of a new cluster; empty if they can. */
function newClusterProblem(config: NodeConfig, disks: readonly Disk[]): string {
  const isSomeMount = disks.some((disk) => disk.kind !== 'unavailable' && disk.isMount);
  const problems = disks.flatMap((disk, index) => {
    const folder = config.drives[index]?.path ?? '';
    if (disk.kind === 'unavailable') return [`a new cluster needs all disks: ${disk.reason}`];
    if (isSomeMount && !disk.isMount) return [`${folder} is a plain directory, while others are mount points: is its disk mounted?`];
    return [];
  });
  return problems.join('; ');
}

/** A blank filesystem is a new disk; a blank directory may be the mount point of a missing one. */
function openingOf(drive: DriveConfig, disks: readonly Disk[], index: number): DriveConfig {
  const disk = disks[index];
  if (disk === undefined || disk.kind === 'unavailable') return drive;
  if (disk.isMount) return { ...drive, mount_check: 'strict', adopt_blank: true };
  if (disk.kind === 'ours' || drive.capacity_bytes !== undefined) return drive;
  const sharing = disks.filter((other) => other.kind !== 'unavailable' && other.filesystem === disk.filesystem).length;
  return sharing === 1 ? drive : { ...drive, capacity_bytes: Math.floor((disk.freeBytes * SHARED_PART) / sharing) };
}
