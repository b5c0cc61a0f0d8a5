/** Writes pages: for a checkpoint of the log, and for the migration of a legacy document. Any number of nodes may do so at once. */
import { Semaphore } from '../../engine/semaphore.ts';
import { differences, nobody } from '../identities.ts';
import type { HiddenSettings } from './hidden-settings.ts';
import { emptyLayout, logEntries } from './pages.ts';
import type { Snapshot } from './replica.ts';
import { changeOfPage, encodePage, encodeRoot, placeOfPage, ROOT, type Row } from './root.ts';
import type { Task } from './tasks.ts';

const CONCURRENT_PAGE_WRITES = 16;

/** A page to write unless the stored one includes the change `needed`. */
type DirtyPage = { readonly page: number; readonly needed: number; readonly rows: Iterable<Row> };

async function writePages(settings: HiddenSettings, change: number, pages: readonly DirtyPage[]): Promise<void> {
  const turns = new Semaphore(CONCURRENT_PAGE_WRITES);
  let hasFailed = false;
  const write = async ({ page, needed, rows }: DirtyPage): Promise<void> => {
    if (hasFailed) return;
    const content = { change, rows: [...rows] };
    const next = (text: string | undefined): string | undefined =>
      text !== undefined && changeOfPage(text) >= needed ? undefined : encodePage(content);
    await settings.update(placeOfPage(page), next, { create: true }).catch((error: unknown) => {
      hasFailed = true;
      throw error;
    });
  };
  await Promise.all(pages.map((page) => turns.run(() => write(page))));
}

/** Makes the pages include all changes of the snapshot. They are known to include those up to `since`. */
export async function checkpoint(settings: HiddenSettings, { change, paging }: Snapshot, since: number): Promise<void> {
  const last = new Map(paging?.root.log.filter((entry) => entry.change > since).map((entry) => [entry.page, entry.change]));
  const dirty = [...last].map(([page, needed]) => ({ page, needed, rows: paging?.pages[page]?.rows.values() ?? [] }));
  await writePages(settings, change, dirty);
}

/**
 * Copies a legacy document into pages, then replaces it by a root. Until that write nothing refers to the pages, so a crash loses nothing. Nodes
 * that migrate the same change write the same pages. False: the document has changed meanwhile.
 */
export async function migrate(settings: HiddenSettings, { change, identities, tasks, stored }: Snapshot): Promise<boolean> {
  const { entries, sizes } = logEntries(emptyLayout, differences(nobody, identities), change);
  const byPage = Map.groupBy(entries, ({ page }) => page);
  const dirty = [...byPage].map(([page, own]) => ({ page, needed: change, rows: own.flatMap(({ row }) => row ?? []) }));
  await writePages(settings, change, dirty);
  const sweep: Task = { subject: 'orphans', change, records: 'orphans' };
  const root = { change, pages: sizes.map(() => change), log: [], tasks: [...tasks, sweep] };
  return await settings.replace(ROOT, stored?.etag, encodeRoot(root));
}
