/** A node's copy of the identities. Each read validates it against the root, and fetches only the pages that changed beyond the log. */
import { yieldToEventLoop } from '../../engine/clock.ts';
import { EngineError } from '../../engine/errors.ts';
import type { BucketSettings } from '../../engine/primitives.ts';
import { Semaphore } from '../../engine/semaphore.ts';
import { nobody, withEntity, withoutEntity } from '../identities.ts';
import { conflict, type HiddenSettings } from './hidden-settings.ts';
import { decodeDocument, type State } from './legacy-document.ts';
import { emptyLayout, emptyPage, type Layout, type Page, withRow, withRows } from './pages.ts';
import { decodePage, decodeRoot, isRoot, placeOfPage, ROOT, type Root, type StoredPage } from './root.ts';
import { SharedRead } from './shared-read.ts';
import type { Task } from './tasks.ts';

const CONCURRENT_PAGE_READS = 16;
/** Some milliseconds of work. */
const ROWS_BETWEEN_YIELDS = 200;
/** Each further round reads only the pages that were checkpointed during the previous one. */
const MAX_ROUNDS = 50;

export type Snapshot = State & {
  /** The root or the legacy document; undefined before the first change. */
  readonly stored: BucketSettings | undefined;
  /** Undefined in the legacy format. */
  readonly paging?: Layout & { readonly root: Root };
};

const EMPTY: Snapshot = { change: 0, identities: nobody, tasks: [], stored: undefined };

export class Replica {
  readonly #settings: HiddenSettings;
  readonly #pageReads = new Semaphore(CONCURRENT_PAGE_READS);
  readonly #reads = new SharedRead(() => this.#refresh());
  #snapshot = EMPTY;

  constructor(settings: HiddenSettings) {
    this.#settings = settings;
  }

  /** Includes every change that was committed before this call. */
  read(): Promise<Snapshot> {
    return this.#reads.run();
  }

  /** The latest snapshot that was read. */
  get cached(): Snapshot {
    return this.#snapshot;
  }

  /** The pending tasks, without reading any page. */
  async peek(): Promise<{ readonly change: number; readonly tasks: readonly Task[]; readonly isLegacy: boolean }> {
    const stored = await this.#settings.read(ROOT);
    if (stored === undefined) return { ...EMPTY, isLegacy: false };
    return isRoot(stored.text) ? { ...decodeRoot(stored.text), isLegacy: false } : { ...this.#ofDocument(stored), isLegacy: true };
  }

  #ofDocument(stored: BucketSettings): Snapshot {
    const known = this.#snapshot;
    return stored.etag === known.stored?.etag ? known : { ...decodeDocument(stored.text, known.identities), stored };
  }

  async #refresh(): Promise<Snapshot> {
    const known = this.#snapshot.paging === undefined ? EMPTY : this.#snapshot;
    const fetched = new Map<number, StoredPage>();
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      const stored = await this.#settings.read(ROOT);
      if (stored === undefined || stored.etag === this.#snapshot.stored?.etag) return this.#snapshot;
      if (!isRoot(stored.text)) return this.#adopt(this.#ofDocument(stored));
      const root = decodeRoot(stored.text);
      const stale = [...root.pages.entries()].filter(([page, change]) => change > (fetched.get(page)?.change ?? known.change));
      await Promise.all(stale.map(async ([page, change]) => fetched.set(page, await this.#readPage(page, change))));
      // A page that is ahead of the root needs a later root.
      if ([...fetched.values()].every(({ change }) => change <= root.change)) {
        return this.#adopt({ ...(await advance(known, root, fetched)), stored });
      }
    }
    throw conflict();
  }

  #adopt(snapshot: Snapshot): Snapshot {
    this.#snapshot = snapshot;
    return snapshot;
  }

  async #readPage(number: number, change: number): Promise<StoredPage> {
    const stored = await this.#pageReads.run(() => this.#settings.read(placeOfPage(number)));
    const page = stored === undefined ? undefined : decodePage(stored.text);
    if (page !== undefined && page.change >= change) return page;
    const found = page === undefined ? 'missing' : `at change ${page.change}`;
    throw new EngineError('ServiceUnavailable', `Page ${number} of the identities is ${found}, expected change ${change} or later.`);
  }
}

/** Brings `known` to the change of `root`. `known` stays valid for its readers meanwhile. */
async function advance(known: Snapshot, root: Root, fetched: ReadonlyMap<number, StoredPage>): Promise<Omit<Snapshot, 'stored'>> {
  const old = known.paging ?? emptyLayout;
  const oldPage = (number: number): Page => old.pages[number] ?? emptyPage;
  let rowCount = 0;
  const isTimeToYield = (): boolean => {
    rowCount += 1;
    return rowCount % ROWS_BETWEEN_YIELDS === 0;
  };
  const changed = new Map<number, Page>();
  for (const [number, { rows }] of fetched) {
    changed.set(number, withRows(oldPage(number), rows));
    if (changed.size % CONCURRENT_PAGE_READS === 0) await yieldToEventLoop();
  }
  for (const { change, page, id, row } of root.log) {
    if (change > (fetched.get(page)?.change ?? known.change)) changed.set(page, withRow(changed.get(page) ?? oldPage(page), id, row));
  }
  let { identities } = known;
  let { pageOf } = old;
  for (const [number, page] of changed) {
    for (const [before, after] of page.rows.changesSince(oldPage(number).rows)) {
      if (after !== undefined) {
        identities = withEntity(identities, after.kind, after.entity);
        pageOf = pageOf.with(after.entity.id, number);
      } else if (before !== undefined && pageOf.get(before.entity.id) === number) {
        // Otherwise it has moved to a page that was already applied.
        identities = withoutEntity(identities, before.kind, before.entity);
        pageOf = pageOf.without(before.entity.id);
      }
      if (isTimeToYield()) await yieldToEventLoop();
    }
  }
  const pages = root.pages.map((_, number) => changed.get(number) ?? oldPage(number));
  return { change: root.change, identities, tasks: root.tasks, paging: { root, pages, pageOf } };
}
