/**
 * The node's side of the layout record (protocol.md, "Layout epochs"): reports it while the configuration is provisional, holds back a node
 * whose configuration contradicts it, and keeps it up to date on every drive.
 */
import { decodeLayoutRecord, encodeLayoutRecord, type LayoutRecord, layoutOf, layoutRecordOf } from '../config/layout-record.ts';
import type { Survey } from '../config/layout-recovery.ts';
import type { NodeConfig } from '../config/schema.ts';
import { later, monotonicMs, pause, within } from '../engine/clock.ts';
import { surveyDrives } from '../engine/drive-survey.ts';
import type { Engine } from '../engine/engine.ts';
import { whyNotSuccessor } from '../layout/succession.ts';
import { messageOf } from '../text/message-of.ts';
import type { Log } from './log.ts';

const POLL_MS = 500;
/** A drive that was busy or missing may be readable later. */
const SURVEY_EVERY_MS = 10_000;
/** Within this time a new drive, or one that failed to store it, gets its record. */
const REFRESH_EVERY_MS = 5_000;
/** A drive that hangs must not hold up the start. */
const READ_TIMEOUT_MS = 5_000;

type Drives = Pick<Engine, 'readLayout' | 'writeLayout'>;
type Wanted = { readonly config: NodeConfig; readonly record: Buffer };
type Options = { readonly config: () => NodeConfig; readonly isWanted: () => boolean; readonly log: Log };

export class StoredLayout {
  readonly #options: Options;
  #surveys: Survey[] | undefined;
  #waiting = '';
  /** Undefined until the node has joined. */
  #drives: Drives | undefined;
  /** By drive index: the record to store next, and the work in progress. */
  readonly #due = new Map<number, Wanted>();
  readonly #stores = new Map<number, Promise<void>>();
  /** By drive index, so that each problem is logged once. */
  readonly #problems = new Map<number, string>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** What the drives store; only while the configuration is provisional, and once they were read. */
  get surveys(): Survey[] | undefined {
    return this.#surveys;
  }

  /** What the start waits for, if anything. */
  get waiting(): string {
    return this.#waiting;
  }

  /** Surveys the drives, and returns when the configuration is no longer provisional. */
  async awaitDefiniteConfig(): Promise<void> {
    const { config, isWanted } = this.#options;
    let surveyed = { paths: '', dueMs: 0 };
    while (isWanted() && config().layout.provisional === true) {
      this.#wait('the layout is provisional: reporting what the drives store');
      // A spare may have taken a slot.
      const { drives, spares = [] } = layoutRecordOf(config()).writer;
      const paths = [...drives, ...spares];
      if (paths.join('\n') !== surveyed.paths || monotonicMs() >= surveyed.dueMs) {
        this.#surveys = await surveyDrives(paths);
        surveyed = { paths: paths.join('\n'), dueMs: monotonicMs() + SURVEY_EVERY_MS };
      }
      await pause(POLL_MS);
    }
    this.#surveys = undefined;
    this.#wait('');
  }

  /** Returns when no drive contradicts the configuration. With another layout the node would look for objects in the wrong sets. */
  async awaitAgreement(drives: Drives): Promise<void> {
    const { config, isWanted } = this.#options;
    const read = (index: number) => within(READ_TIMEOUT_MS, drives.readLayout(index)).catch(() => undefined);
    const stored = await Promise.all(config().drives.map((_, index) => read(index)));
    while (isWanted()) {
      const conflicts = stored.map((bytes, index) => (bytes === 'timeout' ? undefined : conflictOf(config(), index, bytes)));
      this.#wait(conflicts.find((conflict) => conflict !== undefined) ?? '');
      if (this.#waiting === '') return;
      await pause(POLL_MS);
    }
  }

  /** Refreshes the records until the node ends. Only for a node that has joined: its cluster has then accepted its layout. */
  keepCurrent(drives: Drives): void {
    if (!this.#options.isWanted()) return;
    this.#drives = drives;
    this.refresh();
    later(REFRESH_EVERY_MS, () => this.keepCurrent(drives));
  }

  /** Starts to bring the record of each drive up to date. A drive that fails, or is not open, is tried again with the next call. */
  refresh(): void {
    const drives = this.#drives;
    if (drives === undefined || !this.#options.isWanted()) return;
    const config = this.#options.config();
    const wanted = { config, record: encodeLayoutRecord(layoutRecordOf(config)) };
    for (const index of config.drives.keys()) {
      this.#due.set(index, wanted);
      if (!this.#stores.has(index)) this.#stores.set(index, this.#storeDue(drives, index));
    }
  }

  /** Resolves when every drive has stored the last record, or failed to. */
  async flush(): Promise<void> {
    await Promise.all(this.#stores.values());
  }

  /** A drive stores one record at a time. */
  async #storeDue(drives: Drives, index: number): Promise<void> {
    for (let wanted = this.#due.get(index); wanted !== undefined; wanted = this.#due.get(index)) {
      this.#due.delete(index);
      // The state of the drive is logged elsewhere.
      await this.#store(drives, index, wanted).catch((error: unknown) => this.#options.log.debug(messageOf(error), { drive: index }));
    }
    this.#stores.delete(index);
  }

  async #store(drives: Drives, index: number, { config, record }: Wanted): Promise<void> {
    const stored = await drives.readLayout(index).catch(() => undefined);
    if (stored !== undefined && record.equals(stored)) return;
    const conflict = conflictOf(config, index, stored);
    if (conflict !== undefined) return this.#warn(index, conflict);
    await drives.writeLayout(index, record);
    this.#options.log.info('stored the layout', { drive: index, epoch: config.layout.epoch });
  }

  #warn(index: number, problem: string): void {
    if (this.#problems.get(index) !== problem) this.#options.log.warn('the layout was not stored', { reason: problem });
    this.#problems.set(index, problem);
  }

  #wait(reason: string): void {
    if (reason !== '' && reason !== this.#waiting) this.#options.log.warn('waiting for another configuration', { reason });
    this.#waiting = reason;
  }
}

function conflictOf(config: NodeConfig, index: number, bytes: Uint8Array | undefined): string | undefined {
  if (bytes === undefined) return undefined;
  try {
    const stored = decodeLayoutRecord(bytes);
    const reason = whyNotSuccessor(stored, layoutOf(config)) ?? whyOutdated(stored, config);
    return reason === undefined ? undefined : `the configuration contradicts the layout on drive ${index}: ${reason}`;
  } catch (error) {
    return `drive ${index}: ${messageOf(error)}`;
  }
}

/** A configuration from before a replacement would let the replaced machine serve again. */
function whyOutdated({ members }: LayoutRecord, { nodes }: NodeConfig): string | undefined {
  const known = new Map(nodes.map(({ id, incarnation = 0 }) => [id, incarnation]));
  const newer = members.find(({ id, incarnation }) => incarnation > (known.get(id) ?? incarnation));
  return newer && `node ${newer.id} has incarnation ${known.get(newer.id)}: expected at least ${newer.incarnation}`;
}
