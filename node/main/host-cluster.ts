/**
 * Decides what a start may do with blank disks in a cluster that no operator looks after.
 *
 *     remembered as whole        later start: a blank disk is a lost one
 *     remembered as forming      the first start goes on; blank disks are new
 *     nothing remembered         another host remembers it, or disks hold it: as above, and remembered now
 *                                else new, once every host has answered that it knows of none, can take part, and has the same settings
 *
 * "Whole" is when all disks of all hosts served at once. So a disk that is blank after that was lost. Until then one is new, unless its own
 * host remembers that all of its disks served.
 */
import type { HostView } from '../admin/schemas.ts';
import { describeProblem } from '../config/check.ts';
import { changedSettings, type HostRecord, readHostRecord, writeHostRecord } from '../config/host/record.ts';
import { fixedSettings, hostSettings } from '../config/host/settings.ts';
import type { DriveConfig, NodeConfig } from '../config/schema.ts';
import { every, within } from '../engine/clock.ts';
import { type Disk, lookAtDisk } from './disks.ts';
import type { Log } from './log.ts';
import { askHosts, wholeHosts } from './other-hosts.ts';

const ASK_EVERY_MS = 1_000;
const LOOK_EVERY_MS = 2_000;
/** Of the free bytes that disks on one filesystem share; the rest stays for others. */
const SHARED_PART = 0.9;

/** What a configuration is opened with in place of what it says itself. */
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

  /** What this host remembers of its cluster. */
  get record(): HostRecord | undefined {
    return this.#record;
  }

  /** Whom or what the start waits for; empty if for nothing. */
  get waiting(): string {
    return this.#waiting;
  }

  /** What other hosts are told. */
  view(config: NodeConfig): HostView {
    const formed = this.#record === undefined ? {} : { formed: this.#record };
    return { node: config.node.id, problem: this.#problem, ...formed, settings: hostSettings(config) };
  }

  /** Waits until it is clear what blank disks are, as long as `isWanted`. `config` gives the configuration in force. */
  async settle(config: () => NodeConfig, isWanted: () => boolean): Promise<Opening> {
    let disks: readonly Disk[] = [];
    while (isWanted()) {
      disks = await Promise.all(config().drives.map((drive) => lookAtDisk(drive.path ?? '')));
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

  /** Tells what other hosts say that differs, until disposed: a node that cannot join says why. */
  watchOthers(config: () => NodeConfig): Disposable {
    const ask = async (): Promise<void> => {
      const answers = await askHosts(config());
      this.#tell(answers.filter(({ view }) => view !== undefined).map(({ problem }) => problem));
    };
    return every(LOOK_EVERY_MS, () => void ask(), { background: true });
  }

  /** Remembers that all disks served once they do: first those of this host, then of all. */
  watchWhole(config: () => NodeConfig): void {
    const look = async (): Promise<void> => {
      const record = this.#record;
      if (record === undefined || record.whole) return looking[Symbol.dispose]();
      const whole = await wholeHosts(config());
      const next = { ...record, served: record.served || whole.has(config().node.id), whole: whole.size === config().nodes.length };
      if (this.#record !== record || (next.served === record.served && !next.whole)) return;
      this.#remember(next);
      if (next.whole) this.#log.info('all disks of all hosts serve: from now on a blank disk is a lost one');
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
      if (held.size > 1) throw new Error(`The disks of this host are of different clusters: ${[...held].join(', ')}`);
      return this.#adopt(config, { cluster, whole: true, served: true, settings: fixedSettings(hostSettings(config)) });
    }
    const problems = [this.#problem, ...answers.map(({ problem }) => problem)].filter((problem) => problem !== '');
    this.#tell(problems);
    if (problems.length > 0) return false;
    this.#remember({ cluster: config.cluster.id, whole: false, served: false, settings: fixedSettings(hostSettings(config)) });
    this.#log.info('forming a new cluster', { hosts: config.nodes.length, cluster: config.cluster.id });
    return true;
  }

  /** The cluster is an old one, of which this host knew nothing. */
  #adopt(config: NodeConfig, record: HostRecord): true {
    const changed = changedSettings({ ...config, cluster: { ...config.cluster, id: record.cluster } }, record);
    if (changed.length > 0) throw new Error(changed.map(describeProblem).join('; '));
    this.#remember(record);
    this.#log.info('the cluster was formed before: blank disks of this host are lost ones', { cluster: record.cluster });
    return true;
  }

  #remember(record: HostRecord): void {
    writeHostRecord(this.#file, record);
    this.#record = record;
  }

  /** Once for as long as it stays the same. */
  #tell(problems: readonly string[]): void {
    const text = problems.filter((problem) => problem !== '').join('; ');
    if (text !== '' && text !== this.#waiting) this.#log.warn('waiting for the hosts of the cluster', { reason: text });
    this.#waiting = text;
  }
}

/** Why these disks cannot be part of a new cluster; empty if they can. */
function newClusterProblem(config: NodeConfig, disks: readonly Disk[]): string {
  const isSomeMount = disks.some((disk) => disk.kind !== 'away' && disk.isMount);
  const problems = disks.flatMap((disk, index) => {
    const folder = config.drives[index]?.path ?? '';
    if (disk.kind === 'away') return [`a new cluster needs all disks: ${disk.reason}`];
    if (isSomeMount && !disk.isMount) return [`${folder} is a plain folder, while others are mounts: is its disk mounted?`];
    return [];
  });
  return problems.join('; ');
}

/** A blank filesystem of its own is a new disk; a blank folder may be what is left where one is not mounted. */
function openingOf(drive: DriveConfig, disks: readonly Disk[], index: number): DriveConfig {
  const disk = disks[index];
  if (disk === undefined || disk.kind === 'away') return drive;
  if (disk.isMount) return { ...drive, mount_check: 'strict', adopt_blank: true };
  if (disk.kind === 'ours' || drive.capacity_bytes !== undefined) return drive;
  const sharing = disks.filter((other) => other.kind !== 'away' && other.filesystem === disk.filesystem).length;
  return sharing === 1 ? drive : { ...drive, capacity_bytes: Math.floor((disk.freeBytes * SHARED_PART) / sharing) };
}
