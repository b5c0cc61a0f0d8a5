/** Prints and counts what is lost with erasure sets, for `openlake write-off`. */
import type { RemainsQuery } from '../admin/remains.ts';
import type { RemainsView } from '../admin/schemas.ts';
import { messageOf } from '../text/message-of.ts';

type Get = <View>(route: string) => Promise<View>;
type Totals = Record<'objects' | 'bytes' | 'versions' | 'versionBytes' | 'markers' | 'uploads', number>;

const KINDS = ['current', 'noncurrent', 'uploads'] as const;
const HEADINGS = ['SET', 'BUCKET', 'OBJECTS', 'BYTES', 'NONCURRENT VERSIONS', 'NONCURRENT BYTES', 'DELETE MARKERS', 'UPLOADS'];

async function listKind(get: Get, { set, bucket, kind }: Omit<RemainsQuery, 'after'>, totals: Totals): Promise<void> {
  const isLatest = kind === 'current';
  const print = (line: object): void => console.log(JSON.stringify({ bucket, ...line }));
  for (let after: string | null = ''; after !== null;) {
    const page: RemainsView = await get(`/v1/remains?${new URLSearchParams({ set: String(set), bucket, kind, after })}`);
    for (const { key, size, versionId = 'null' } of page.objects) {
      print(isLatest && versionId === 'null' ? { key, size } : { key, size, versionId, isLatest });
      totals[isLatest ? 'objects' : 'versions'] += 1;
      totals[isLatest ? 'bytes' : 'versionBytes'] += size;
    }
    for (const { key, versionId } of page.deleteMarkers) print({ key, size: 0, versionId, isLatest, isDeleteMarker: true });
    for (const { key, uploadId } of page.uploads) print({ key, size: 0, uploadId });
    totals.markers += page.deleteMarkers.length;
    totals.uploads += page.uploads.length;
    after = page.next;
  }
}

/** Prints a line for each version and upload that the remaining drives know of, and returns the rows of the summary. */
export async function listLost(get: Get, sets: readonly number[], buckets: readonly string[]): Promise<string[][]> {
  const rows = [HEADINGS];
  for (const set of sets) {
    const reasons = new Set<string>();
    for (const bucket of buckets) {
      const totals = { objects: 0, bytes: 0, versions: 0, versionBytes: 0, markers: 0, uploads: 0 };
      let atLeast = '';
      for (const kind of KINDS) {
        try {
          await listKind(get, { set, bucket, kind }, totals);
        } catch (error) {
          reasons.add(messageOf(error));
          atLeast = '>=';
        }
      }
      rows.push([String(set), bucket, ...Object.values(totals).map((total) => `${atLeast}${total}`)]);
    }
    for (const reason of reasons) console.error(`warning: the list of set ${set} is incomplete: ${reason}`);
  }
  return rows;
}
