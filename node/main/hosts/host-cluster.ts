/**
 * Decides whether blank disks are new or lost, in a cluster without an operator.
 *
 *     recorded as `whole`        a later start: a blank disk is a lost one
 *     recorded as forming        the first start continues; blank disks are new
 *     no record                  if another host has a record, or the disks belong to a cluster: as above, and recorded now
 *                                otherwise a new cluster, once every host reports no record, no problem and the same settings
 *                                (a file that leaves TLS or its secrets open has a problem)
 *     in an added pool           it waits until a layout has its pool; then its blank disks are new
 *
 * `whole` means that all disks of all hosts have served at the same time. Until then a blank disk is new, unless its own
 * host has recorded that all of its disks served.
 */
import type { HostView } from '../../admin/schemas.ts';
import { describeProblem } from '../../config/check.ts';
import { type HostWishes, membersOf } from '../../config/host/pools.ts';
import { type HostRecord, readHostRecord, withLayout, writeHostRecord } from '../../config/host/record.ts';
import { fixedSettings, hostSettings } from '../../config/host/settings.ts';
import { layoutOf } from '../../config/layout-record.ts';
import { parseNodeConfig } from '../../config/load.ts';
import type { DriveConfig, NodeConfig } from '../../config/schema.ts';
import { every, within } from '../../engine/clock.ts';
import { surveyDrives } from '../../engine/drive-survey.ts';
import { newSets } from '../../layout/moves.ts';
import type { Layout } from '../../layout/succession.ts';
import { type Disk, inspectDisk } from '../disks.ts';
import type { Log } from '../log.ts';
import { whySuccessorWaits } from './host-replacement.ts';
import { type HostedNode, LayoutFollower } from './layout-follower.ts';
import { askHosts, newestRecord, redundantHosts } from './other-hosts.ts';

const ASK_EVERY_MS = 1_000;
const LOOK_EVERY_MS = 2_000;

/** The values that override the configuration when the drives are opened. */
export type Opening = Pick<NodeConfig, 'cluster' | 'node' | 'drives'>;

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
  view(config: NodeConfig, wishes: HostWishes | undefined): HostView {
    const formed = this.#record === undefined ? {} : { formed: this.#record };
    return { node: config.node.id, problem: this.#problem, ...formed, settings: hostSettings(config, wishes) };
  }

  /** Waits, while the node is wanted, until it is a member and blank disks can be classified. From then on it follows the layout. */
  async settle(node: HostedNode): Promise<Opening> {
    const follower = new LayoutFollower(node, { read: () => this.#record, save: (record) => this.#save(record) }, this.#log);
    follower.start();
    let disks: readonly Disk[] = [];
    while (node.isWanted()) {
      disks = await Promise.all(node.config().drives.map((drive) => inspectDisk(drive.path ?? '')));
      if ((await this.#isClear(node, disks, follower)) && this.#isMember(node, disks)) break;
      await within(ASK_EVERY_MS, new Promise(() => undefined));
    }
    this.#waiting = '';
    const config = node.config();
    const joining = this.#record?.served === false && isAdded(layoutOf(config), config.node.id);
    return {
      cluster: { ...config.cluster, bootstrap: !this.#hasServed() },
      node: { ...config.node, joining },
      drives: config.drives.map((drive, index) => openingOf(drive, disks[index])),
    };
  }

  /** Logs disagreements with other hosts until disposed, which explains why a node cannot join. */
  watchOthers({ config, file }: HostedNode): Disposable {
    const ask = async (): Promise<void> => {
      const answers = await askHosts(config(), file().wishes);
      this.#report(answers.filter(({ view }) => view !== undefined).map(({ problem }) => problem));
    };
    return every(LOOK_EVERY_MS, () => void ask(), { background: true });
  }

  /** Records when all disks have served: first those of this host, then those of all hosts. */
  watchRedundancy(config: () => NodeConfig): void {
    const look = async (): Promise<void> => {
      const record = this.#record;
      if (record === undefined || (record.whole && record.served)) return looking[Symbol.dispose]();
      const whole = await redundantHosts(config());
      const next = {
        ...record,
        served: record.served || whole.has(config().node.id),
        whole: record.whole || whole.size === config().nodes.length,
      };
      if (this.#record !== record || (next.served === record.served && next.whole === record.whole)) return;
      this.#save(next);
      if (next.whole && !record.whole) this.#log.info('all disks of all hosts are serving: from now on a blank disk is treated as lost');
    };
    const looking = every(LOOK_EVERY_MS, () => void look().catch((error: unknown) => this.#log.error(String(error))), { background: true });
  }

  /** Whether a blank disk of this host is a lost one. */
  #hasServed(): boolean {
    return this.#record?.whole === true || this.#record?.served === true;
  }

  async #isClear(node: HostedNode, disks: readonly Disk[], follower: LayoutFollower): Promise<boolean> {
    if (this.#hasServed()) return true;
    const held = new Set(disks.flatMap((disk) => (disk.kind === 'ours' ? [disk.cluster] : [])));
    const isBlank = this.#record === undefined && held.size === 0;
    const diskProblem = isBlank ? newClusterProblem(node.config(), disks) : '';
    this.#problem = [diskProblem, ...(isBlank ? describeOpenChoices(node) : [])].filter((problem) => problem !== '').join('; ');
    const answers = await askHosts(node.config(), node.file().wishes);
    const config = node.config();
    const formed = newestRecord(answers);
    // A host that has only lost its record gives up no drive.
    const waits = formed && held.size === 0 && (await whySuccessorWaits(config, { wishes: node.file().wishes, answers, formed }));
    if (waits) {
      this.#report([waits]);
      return false;
    }
    if (formed !== undefined) {
      this.#problem = diskProblem;
      return this.#adopt(config, formed, follower);
    }
    if (this.#record !== undefined) return true;
    const settings = fixedSettings(hostSettings(config));
    const [cluster] = held;
    if (cluster !== undefined) {
      if (held.size > 1) throw new Error(`The disks of this host belong to different clusters: ${[...held].join(', ')}`);
      const [survey] = await surveyDrives(config.drives.map((drive) => drive.path ?? ''));
      const isRestricted = survey?.record?.writer.restrictsRdmaClients === true;
      const record = { cluster, whole: true, served: true, ...(isRestricted && { restrictsRdmaClients: true }), settings };
      const stored = survey?.record !== undefined && survey.record.epoch > 1 ? survey.record : undefined;
      return this.#adopt(config, stored === undefined ? record : withLayout(record, stored, node.file().wishes.hosts), follower);
    }
    const isFounder = membersOf(config.sets).has(config.node.id);
    const problems = [
      this.#problem,
      ...answers.map(({ problem }) => problem),
      isFounder ? '' : 'the first pool has not formed the cluster',
    ];
    this.#report(problems);
    if (problems.some((problem) => problem !== '')) return false;
    this.#save({ cluster: config.cluster.id, whole: false, served: false, explicit: true, restrictsRdmaClients: true, settings });
    this.#log.info('forming a new cluster', { hosts: config.nodes.length, cluster: config.cluster.id });
    return true;
  }

  /** Joins an existing cluster of which this host had no record. */
  #adopt(config: NodeConfig, record: HostRecord, follower: LayoutFollower): true {
    const layout = record.layout ?? layoutOf(config);
    const served = membersOf(layout.sets).has(config.node.id) && !isAdded(layout, config.node.id);
    follower.commit({ ...record, served });
    const event = served ? 'blank disks of this host are treated as lost' : 'this host waits to be added with its pool';
    this.#log.info(`the cluster already exists: ${event}`, { cluster: record.cluster });
    return true;
  }

  /** Whether the layout has this host. Otherwise its pool is yet to be added, or was decommissioned. */
  #isMember({ config, file }: HostedNode, disks: readonly Disk[]): boolean {
    const { sets, node } = config();
    if (membersOf(sets).has(node.id)) return true;
    if (this.#record?.served === true) this.#save({ ...this.#record, served: false });
    const isUsed = disks.some(({ kind }) => kind === 'ours');
    this.#problem = isUsed ? 'its disks hold the data of an earlier pool: wipe them for reuse' : newClusterProblem(config(), disks);
    const pool = file().wishes.pools.find((wish) => membersOf(wish.sets).has(node.id));
    const state = pool?.decommission === true ? 'is decommissioned' : 'has not been added yet (see `openlake rebalance status`)';
    this.#report([`pool ${pool?.name} ${state}`, this.#problem]);
    return false;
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

/** Whether the node is in a pool that has joined and holds no objects yet. */
function isAdded(layout: Layout, node: number): boolean {
  return membersOf(newSets(layout)).has(node);
}

/** What the file must still choose to form a new cluster. */
function describeOpenChoices({ file }: HostedNode): string[] {
  const parsed = parseNodeConfig(file().text);
  return (parsed.kind === 'ok' ? (parsed.unchosen ?? []) : parsed.problems).map(describeProblem);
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
function openingOf(drive: DriveConfig, disk: Disk | undefined): DriveConfig {
  const isMount = disk !== undefined && disk.kind !== 'unavailable' && disk.isMount;
  return isMount ? { ...drive, mount_check: 'strict', adopt_blank: true } : drive;
}
