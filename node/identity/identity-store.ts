/**
 * Reads and changes the identities of the cluster. Any number of nodes may do so at once, and any of them may crash at any step.
 *
 * 1. A change is committed by replacing the root (store/root.ts), together with a task for the signer records that it affects.
 * 2. Its node writes these records, which makes every node enforce the change. Only then does the call return.
 * 3. A later write of the root drops the task. If a task makes no progress, another node takes it over.
 */
import { randomInt } from 'node:crypto';
import { pause } from '../engine/clock.ts';
import { EngineError, unless } from '../engine/errors.ts';
import { type Identities, ownerOfKey } from './identities.ts';
import { isKey, KEY } from './signers.ts';
import { DEFAULT_LIMIT_BYTES } from './store/capacity.ts';
import { Committer } from './store/committer.ts';
import { HiddenSettings, type StorePrimitives } from './store/hidden-settings.ts';
import { type State, WHOLE_DOCUMENT } from './store/legacy-document.ts';
import { Records } from './store/records.ts';
import { Replica } from './store/replica.ts';
import { TaskRunner } from './store/task-runner.ts';
import { concerns, keyOfTask, type Task } from './store/tasks.ts';

/** How often a serving node calls `maintain`. */
export const MAINTENANCE_INTERVAL_MS = 2000;
/** A task that stays unchanged for this many intervals has lost its node. */
const TAKEOVER_INTERVALS = 2;
/** A node without IAM calls catches up this often, so that its next call has little to read. */
const REFRESH_INTERVALS = 30;
const MAX_BACKOFF_MS = 40;

/** The id of the entity that a call is about. Undefined: it is not found, perhaps because of an unfinished deletion or rename. */
type About = (identities: Identities) => string | undefined;

/** An access key that is deleted or inactive in the identities, but whose record may still be in effect. */
type UnfinishedRevocation = { readonly accessKey: string; readonly isDeletion: boolean };

type Options = { readonly limitBytes?: number; readonly backOff?: () => Promise<void> };

export class IdentityStore {
  readonly #replica: Replica;
  readonly #runner: TaskRunner;
  readonly #committer: Committer;
  /** For how many intervals each pending task has been unchanged, by its key and progress. */
  #idle = new Map<string, number>();
  #intervals = 0;
  /** Tasks that this node took over and could not complete, by `keyOfTask`. */
  #stalled = new Set<string>();

  constructor(primitives: StorePrimitives, options: Options = {}) {
    const { limitBytes = DEFAULT_LIMIT_BYTES, backOff = () => pause(randomInt(MAX_BACKOFF_MS)) } = options;
    const settings = new HiddenSettings(primitives);
    const [replica, records] = [new Replica(settings), new Records(settings)];
    const runner = new TaskRunner(records, () => replica.cached);
    this.#committer = new Committer({ settings, replica, records, runner, limitBytes, backOff });
    [this.#replica, this.#runner] = [replica, runner];
  }

  /**
   * The identities with every change that was committed before this call. With `about`, an unfinished change of that user or role is completed
   * first if possible, so that a key that is shown as inactive no longer works.
   */
  async read(about?: About): Promise<Identities> {
    const state = await this.#replica.read();
    const own = about === undefined || state.tasks.length === 0 ? [] : tasksAbout([about(state.identities)], state).filter(namesItsRecords);
    if (own.length > 0) await this.#tryToComplete(own, state);
    return state.identities;
  }

  /** The identities as this node last read them. */
  get cached(): Identities {
    return this.#replica.cached.identities;
  }

  /** According to the cached identities. */
  isBeingDeleted(key: string): boolean {
    const state = this.#replica.cached;
    return state.tasks.some((task) => revocationsOf(task, state).some(({ accessKey, isDeletion }) => isDeletion && accessKey === key));
  }

  /** The revocations that this node cannot complete. It tries and reads once more, because a stale answer would undo an activation. */
  async stalledRevocations(exceptKeys: ReadonlySet<string>): Promise<readonly UnfinishedRevocation[]> {
    const stalledOf = (task: Task, state: State): readonly UnfinishedRevocation[] =>
      this.#stalled.has(keyOfTask(task)) ? revocationsOf(task, state).filter(({ accessKey }) => !exceptKeys.has(accessKey)) : [];
    const { cached } = this.#replica;
    const tasks = cached.tasks.filter((task) => stalledOf(task, cached).length > 0);
    if (tasks.length === 0) return [];
    await this.#tryToComplete(tasks, cached);
    const latest = await this.#replica.read();
    return tasks.flatMap((task) => stalledOf(task, latest));
  }

  /**
   * Replaces the identities by what `edit` makes of them, which runs again after a conflict. When this resolves, every node enforces the change.
   *
   * An edit that changes nothing or throws may be the retry of a call whose node crashed. So it too returns only when that change is enforced:
   * one of the entity that `about` names, or without `about` one of any user or role.
   */
  async change<Outcome extends { readonly identities: Identities }>(
    edit: (identities: Identities) => Outcome,
    about?: About,
  ): Promise<Outcome> {
    let finish: () => Outcome;
    const commit = await this.#committer.commit((identities) => {
      try {
        const outcome = edit(identities);
        finish = () => outcome;
        return outcome.identities;
      } catch (error) {
        finish = () => {
          throw error;
        };
        return identities;
      }
    });
    const { state, differences } = commit;
    const ids = differences.map(({ id }) => id);
    const tasks = ids.length > 0 ? tasksAbout(ids, state) : tasksOfRetry(about, state);
    await this.#complete(tasks, state).catch((error: unknown) => {
      throw notEnforced(error, { isStored: ids.length > 0 });
    });
    return finish!();
  }

  /**
   * One round of background work: saves the progress of this node's tasks, takes over abandoned ones, and migrates a legacy document. `onError`
   * hears of a task that fails after this has returned.
   */
  async maintain(onError: (error: unknown) => void): Promise<void> {
    const pending = await this.#replica.peek();
    this.#runner.prune(pending);
    this.#stalled = new Set(pending.tasks.map(keyOfTask).filter((key) => this.#stalled.has(key)));
    const abandoned = this.#abandoned(pending.tasks);
    if (abandoned.size > 0 || pending.isLegacy || this.#intervals % REFRESH_INTERVALS === 0) {
      const state = await this.#replica.read();
      for (const task of state.tasks) if (abandoned.has(keyOfTask(task))) this.#takeOver(task, state).catch(onError);
    }
    this.#intervals += 1;
    if (this.#runner.hasProgress(pending.tasks) || pending.isLegacy) await this.#committer.commit();
  }

  async #tryToComplete(tasks: readonly Task[], state: State): Promise<void> {
    await Promise.all(tasks.map((task) => unless('any', this.#takeOver(task, state))));
  }

  async #takeOver(task: Task, state: State): Promise<void> {
    try {
      await this.#runner.complete(task, state);
      this.#stalled.delete(keyOfTask(task));
    } catch (error) {
      this.#stalled.add(keyOfTask(task));
      throw error;
    }
  }

  #abandoned(tasks: readonly Task[]): ReadonlySet<string> {
    this.#idle = new Map(tasks.map(progressOf).map((progress) => [progress, (this.#idle.get(progress) ?? -1) + 1]));
    // No caller waits for the sweep of orphans, so it starts without delay.
    const isDue = (task: Task): boolean =>
      (task.records === 'orphans' && task.heartbeat === undefined) || (this.#idle.get(progressOf(task)) ?? 0) >= TAKEOVER_INTERVALS;
    return new Set(tasks.filter(isDue).map(keyOfTask));
  }

  async #complete(tasks: readonly Task[], state: State): Promise<void> {
    await Promise.all(tasks.map((task) => this.#runner.complete(task, state)));
  }
}

function progressOf(task: Task): string {
  return `${keyOfTask(task)} ${task.heartbeat}`;
}

function revocationsOf({ records }: Task, { identities }: State): readonly UnfinishedRevocation[] {
  return (typeof records === 'string' ? [] : records.filter(isKey)).flatMap((name) => {
    const accessKey = name.slice(KEY.length);
    const key = ownerOfKey(identities, accessKey)?.keys.find(({ id }) => id === accessKey);
    return key?.isActive === true ? [] : [{ accessKey, isDeletion: key === undefined }];
  });
}

function namesItsRecords({ records }: Task): boolean {
  return typeof records !== 'string';
}

/** No call waits for the records of unrelated entities. The single task of a legacy or migrated document may concern any entity. */
function tasksAbout(ids: readonly (string | undefined)[], { tasks, identities }: State): readonly Task[] {
  return tasks.filter((task) => task.subject === WHOLE_DOCUMENT || ids.some((id) => concerns(task, id, identities)));
}

function tasksOfRetry(about: About | undefined, state: State): readonly Task[] {
  return about === undefined ? state.tasks.filter(namesItsRecords) : tasksAbout([about(state.identities)], state);
}

/** The client has to know whether its change is committed. */
function notEnforced(error: unknown, { isStored }: { readonly isStored: boolean }): unknown {
  if (!(error instanceof EngineError)) return error;
  const code = error.code === 'InsufficientStorage' ? error.code : 'ServiceUnavailable';
  const outcome = isStored
    ? 'The outcome is unknown: the change is stored, but not yet enforced on every node.'
    : 'This call changed nothing, but it depends on an earlier change that is not yet enforced on every node.';
  return new EngineError(code, `${outcome} ${error.text}`);
}
