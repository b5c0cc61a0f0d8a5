/** Commits edits by compare-and-swap on the root. The edits that queue up on a node during one write share the next (group commit). */
import { isDeepStrictEqual } from 'node:util';
import { EngineError, unless } from '../../engine/errors.ts';
import { currentRequesters, onBehalfOf, type Requester } from '../../engine/requester.ts';
import { type Difference, differences, type Identities } from '../identities.ts';
import { recordsOf } from '../signers.ts';
import { IdentitiesFullError, isSmall, requireCapacity } from './capacity.ts';
import { checkpoint, migrate } from './checkpoints.ts';
import { conflict, type HiddenSettings } from './hidden-settings.ts';
import type { State } from './legacy-document.ts';
import { emptyLayout, logEntries } from './pages.ts';
import type { Records } from './records.ts';
import type { Replica, Snapshot } from './replica.ts';
import { encodeRoot, needsCheckpoint, truncated } from './root.ts';
import { RootWriter } from './root-writer.ts';
import type { TaskRunner } from './task-runner.ts';
import { type Transition, withTasksOf } from './tasks.ts';

const MAX_BATCH_SIZE = 64;
/** Each failed attempt means that another node committed. */
const MAX_ATTEMPTS = 100;
const MAX_MIGRATIONS = 3;
const NO_PAGES = { ...emptyLayout, root: { change: 0, pages: [], log: [], tasks: [] } };

type PagedSnapshot = Snapshot & Required<Pick<Snapshot, 'paging'>>;

/** Pure, and does not throw: it runs again after each conflict. */
export type Edit = (identities: Identities) => Identities;

export type Commit = {
  /** Includes the edit, and perhaps later ones. */
  readonly state: State;
  /** What this edit changed. */
  readonly differences: readonly Difference[];
};

/** Without an edit, the request only saves the progress of tasks, and migrates. */
type Request = PromiseWithResolvers<Commit> & { readonly edit: Edit | undefined; readonly requesters: readonly Requester[] };

type Parts = {
  readonly settings: HiddenSettings;
  readonly replica: Replica;
  readonly records: Records;
  readonly runner: TaskRunner;
  readonly limitBytes: number;
  /** Waits a short, random time. */
  readonly backOff: () => Promise<void>;
};

export class Committer {
  readonly #parts: Parts;
  readonly #writer: RootWriter;
  readonly #queue: Request[] = [];
  #isBusy = false;
  /** The pages are known to include all changes up to this one. */
  #checkpoint = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#writer = new RootWriter(parts.settings);
  }

  commit(edit?: Edit): Promise<Commit> {
    const request = { ...Promise.withResolvers<Commit>(), edit, requesters: currentRequesters() };
    this.#queue.push(request);
    if (!this.#isBusy) void this.#drain();
    return request.promise;
  }

  async #drain(): Promise<void> {
    this.#isBusy = true;
    while (this.#queue.length > 0) {
      await this.#settle(this.#queue.splice(0, MAX_BATCH_SIZE));
      // A node that committed back to back would starve the others.
      if (this.#queue.length > 0) await this.#parts.backOff();
    }
    this.#isBusy = false;
  }

  /** Never rejects. */
  async #settle(batch: readonly Request[]): Promise<void> {
    try {
      const requesters = batch.flatMap((request) => request.requesters);
      await onBehalfOf(requesters, () => this.#commit(batch));
    } catch (error) {
      // A client that has given up must not fail the others in its batch.
      const abandoned = batch.filter(({ requesters }) => requesters.some(({ hasGivenUp }) => hasGivenUp));
      const reasons = error instanceof UnpreparedError ? error.reasons : new Map(abandoned.map((request) => [request, error]));
      if (reasons.size > 0) {
        for (const [{ reject }, reason] of reasons) reject(reason);
        const rest = batch.filter((request) => !reasons.has(request));
        if (rest.length > 0) await this.#settle(rest);
        return;
      }
      const isFull = error instanceof IdentitiesFullError || (error instanceof EngineError && error.code === 'InsufficientStorage');
      // An edit that does not fit must not fail a revocation in the same batch.
      if (isFull && batch.length > 1) for (const request of batch) await this.#settle([request]);
      else for (const { reject } of batch) reject(error);
    }
  }

  async #commit(batch: readonly Request[]): Promise<void> {
    const prepared = new Set<string>();
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
      const snapshot = await this.#housekeep();
      let after = snapshot.identities;
      const own = batch.map(({ edit }) => {
        const before = after;
        after = edit?.(before) ?? before;
        return realDifferences(before, after);
      });
      const changed = realDifferences(snapshot.identities, after);
      const transition = { change: snapshot.change + Number(changed.length > 0), before: snapshot.identities, after, differences: changed };
      const isWanted =
        changed.length > 0 || (batch.some(({ edit }) => edit === undefined) && this.#parts.runner.hasProgress(snapshot.tasks));
      const { state, text } = isWanted ? this.#encode(snapshot, transition) : { state: snapshot, text: undefined };
      if (text !== undefined && text !== snapshot.stored?.text) {
        await this.#prepare(batch, own, prepared);
        if (!(await this.#writer.replace(snapshot.stored?.etag, { text, change: state.change }))) continue;
      }
      for (const [index, { resolve }] of batch.entries()) resolve({ state, differences: own[index] ?? [] });
      return;
    }
    throw conflict();
  }

  /** The current snapshot, after a checkpoint that is due. If that fails, changes go on without it. */
  async #housekeep(): Promise<PagedSnapshot> {
    const snapshot = await this.#readMigrated();
    if (!needsCheckpoint(snapshot.paging.root, this.#checkpoint)) return snapshot;
    const { change } = snapshot;
    const done = checkpoint(this.#parts.settings, snapshot, this.#checkpoint).then(() => change);
    this.#checkpoint = (await unless('any', done)) ?? this.#checkpoint;
    return await this.#readMigrated();
  }

  /** Only pages are written, so a change fails for as long as a legacy document cannot be migrated. */
  async #readMigrated(): Promise<PagedSnapshot> {
    const { settings, replica } = this.#parts;
    for (let attempt = 0; attempt <= MAX_MIGRATIONS; attempt += 1) {
      const snapshot = await replica.read();
      const paging = snapshot.stored === undefined ? NO_PAGES : snapshot.paging;
      if (paging !== undefined) return { ...snapshot, paging };
      await migrate(settings, snapshot);
    }
    throw conflict();
  }

  /** Throws IdentitiesFullError. */
  #encode({ paging, tasks: pending }: PagedSnapshot, transition: Transition): { readonly state: State; readonly text: string } {
    const { change, after: identities, differences: changed } = transition;
    const state = { change, identities, tasks: withTasksOf(this.#parts.runner.withProgress(pending), transition) };
    const { entries, sizes } = logEntries(paging, changed, change);
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    requireCapacity(changed, bytes, this.#parts.limitBytes);
    const { pages, log } = truncated(paging.root, this.#checkpoint);
    const root = { change, pages: sizes.map((_, page) => pages[page] ?? 0), log: [...log, ...entries], tasks: state.tasks };
    const receipts = this.#writer.sign(paging.root, change);
    return { state, text: encodeRoot({ ...root, receipts }, { isGrowth: !changed.every(isSmall) }) };
  }

  /** `own`: the differences of each request. Throws UnpreparedError. */
  async #prepare(batch: readonly Request[], own: readonly (readonly Difference[])[], prepared: Set<string>): Promise<void> {
    const prepare = async (name: string): Promise<void> => {
      if (prepared.has(name)) return;
      await this.#parts.records.prepare(name);
      prepared.add(name);
    };
    const reasons = new Map<Request, unknown>();
    await Promise.all(
      batch.map((request, index) =>
        onBehalfOf(request.requesters, () => Promise.all(addedRecords(own[index] ?? []).map(prepare))).catch((error: unknown) =>
          reasons.set(request, error),
        ),
      ),
    );
    if (reasons.size > 0) throw new UnpreparedError(reasons);
  }
}

/** The buckets for the new keys or roles of these requests cannot be created. Nothing was committed. */
class UnpreparedError extends Error {
  readonly reasons: ReadonlyMap<Request, unknown>;

  constructor(reasons: ReadonlyMap<Request, unknown>) {
    super('The bucket of a signer record cannot be created.');
    this.reasons = reasons;
  }
}

function addedRecords(changed: readonly Difference[]): readonly string[] {
  return changed.flatMap(({ kind, before, after }) =>
    kind === 'users' || kind === 'roles' ? recordsOf(after).filter((name) => !recordsOf(before).includes(name)) : [],
  );
}

function realDifferences(before: Identities, after: Identities): readonly Difference[] {
  return differences(before, after).filter((difference) => !isDeepStrictEqual(difference.before, difference.after));
}
