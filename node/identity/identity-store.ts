/**
 * Reads and changes the identities of the cluster. Any number of nodes may do so at once, and any of them may crash at any step.
 *
 * 1. A change is committed by replacing the root (store/root.ts), together with a task for the signer records that it affects.
 * 2. Its node writes these records, which makes every node enforce the change. Only then does the call return.
 * 3. A later write of the root drops the task. If a task makes no progress, another node takes it over.
 */
import { randomInt } from 'node:crypto';
import { pause } from '../engine/clock.ts';
import { EngineError } from '../engine/errors.ts';
import type { Identities } from './identities.ts';
import { DEFAULT_LIMIT_BYTES } from './store/capacity.ts';
import { type Commit, Committer } from './store/committer.ts';
import { HiddenSettings, type StorePrimitives, unless } from './store/hidden-settings.ts';
import { type State, WHOLE_DOCUMENT } from './store/legacy-document.ts';
import { Records } from './store/records.ts';
import { Replica } from './store/replica.ts';
import { TaskRunner } from './store/task-runner.ts';
import { keyOfTask, type Task } from './store/tasks.ts';

/** How often a serving node calls `maintain`. */
export const MAINTENANCE_INTERVAL_MS = 2000;
/** A task that stays unchanged for this many intervals has lost its node. */
const TAKEOVER_INTERVALS = 2;
/** A node without IAM calls catches up this often, so that its next call has little to read. */
const REFRESH_INTERVALS = 30;
const MAX_BACKOFF_MS = 40;

/** The id of the entity that a call is about. */
type About = (identities: Identities) => string | undefined;

type Options = { readonly limitBytes?: number; readonly backOff?: () => Promise<void> };

export class IdentityStore {
  readonly #settings: HiddenSettings;
  readonly #replica: Replica;
  readonly #runner: TaskRunner;
  readonly #committer: Committer;
  /** For how many intervals each pending task has been unchanged, by its key and progress. */
  #idle = new Map<string, number>();
  #intervals = 0;

  constructor(primitives: StorePrimitives, options: Options = {}) {
    const { limitBytes = DEFAULT_LIMIT_BYTES, backOff = () => pause(randomInt(MAX_BACKOFF_MS)) } = options;
    const settings = new HiddenSettings(primitives);
    const [replica, records] = [new Replica(settings), new Records(settings)];
    const runner = new TaskRunner(records, () => replica.cached);
    this.#committer = new Committer({ settings, replica, records, runner, limitBytes, backOff });
    [this.#settings, this.#replica, this.#runner] = [settings, replica, runner];
  }

  /**
   * The identities with every change that was committed before this call. With `about`, an unfinished change of that user or role is completed
   * first if possible, so that a key that is shown as inactive no longer works.
   */
  async read(about?: About): Promise<Identities> {
    const state = await this.#replica.read();
    const subject = state.tasks.length === 0 ? undefined : about?.(state.identities);
    const own = state.tasks.filter((task) => task.subject === subject && namesItsRecords(task));
    if (own.length > 0) await unless('any', this.#complete(own, state));
    return state.identities;
  }

  /**
   * Replaces the identities by what `edit` makes of them, which runs again after a conflict. When this resolves, every node enforces the change.
   *
   * An edit that changes nothing or throws may be the retry of a call whose node crashed. So it too returns only when that change is enforced:
   * any change of a user or role, and one of the group or policy that `about` names.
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
    const tasks = awaitedTasks(commit, about);
    await this.#complete(tasks, commit.state).catch((error: unknown) => {
      throw notEnforced(error);
    });
    // Older nodes would write the records again on their next read.
    if (commit.isLegacy && tasks.length > 0) await unless('any', this.#committer.commit());
    return finish!();
  }

  /**
   * One round of background work: saves the progress of this node's tasks, takes over abandoned ones, and migrates a legacy document. `onError`
   * hears of a task that fails after this has returned.
   */
  async maintain(onError: (error: unknown) => void): Promise<void> {
    const pending = await this.#replica.peek();
    this.#runner.prune(pending);
    const abandoned = this.#abandoned(pending.tasks);
    if (abandoned.size > 0 || pending.isLegacy || this.#intervals % REFRESH_INTERVALS === 0) {
      const state = await this.#replica.read();
      for (const task of state.tasks) if (abandoned.has(keyOfTask(task))) this.#runner.complete(task, state).catch(onError);
    }
    this.#intervals += 1;
    if (this.#runner.hasProgress(pending.tasks) || (pending.isLegacy && (await this.#settings.mayUsePages())))
      await this.#committer.commit();
  }

  #abandoned(tasks: readonly Task[]): ReadonlySet<string> {
    this.#idle = new Map(tasks.map(progressOf).map((progress) => [progress, (this.#idle.get(progress) ?? -1) + 1]));
    // Nobody waits for the sweep of orphans, so it starts without delay.
    const isDue = (task: Task): boolean =>
      (task.records === 'orphans' && task.heartbeat === undefined) || (this.#idle.get(progressOf(task)) ?? 0) >= TAKEOVER_INTERVALS;
    return new Set(tasks.filter(isDue).map(keyOfTask));
  }

  async #complete(tasks: readonly Task[], state: State): Promise<void> {
    await Promise.all(tasks.map((task) => this.#runner.complete(task, state)));
  }
}

/** A legacy document shows progress only by a shorter list. */
function progressOf(task: Task): string {
  return `${keyOfTask(task)} ${task.heartbeat} ${task.records.length}`;
}

function namesItsRecords({ records }: Task): boolean {
  return typeof records !== 'string';
}

/** No call waits for the members of a group that it does not change. A legacy document has a single task, which covers everything. */
function awaitedTasks({ state, isLegacy, differences }: Commit, about: About | undefined): readonly Task[] {
  if (isLegacy) return state.tasks;
  const subjects = new Set(differences.length === 0 ? [about?.(state.identities)] : differences.map(({ id }) => id));
  // The task of a migrated document may concern any entity.
  subjects.add(WHOLE_DOCUMENT);
  // A change of a group or policy also has to hold for a user who has just left it.
  const awaitsAllUsers = !differences.some(({ kind }) => kind === 'users' || kind === 'roles');
  return state.tasks.filter((task) => subjects.has(task.subject) || (awaitsAllUsers && namesItsRecords(task)));
}

/** The change is committed, and the client has to know that. */
function notEnforced(error: unknown): unknown {
  if (!(error instanceof EngineError)) return error;
  const code = error.code === 'InsufficientStorage' ? error.code : 'ServiceUnavailable';
  return new EngineError(code, `The outcome is unknown: the change is stored, but not yet enforced on every node. ${error.text}`);
}
