/** Draws the tables `client` and `main` of `npm run bench` as SVG: a bar for each ratio to MinIO. Pure. */
import { formatRatio, type Row, ratioOf } from './table.ts';

const WIDTH = 760;
const MARGIN = 20;
const BARS_LEFT = 210;
const BARS_WIDTH = 420;
const ROW_HEIGHT = 28;
const COLORS = { ours: '#1f6feb', peer: '#9aa4af', text: '#1f2328' } as const;
/** Ratios of small and large objects differ tenfold, so each has its own scale. */
const PANELS = [
  { table: 'client', unit: 'MiB', title: "OpenLake's Python client, objects of 1 GiB: bytes per CPU second" },
  { table: 'main', unit: 'request', title: 'Other clients, small objects: requests per CPU second' },
  { table: 'main', unit: 'MiB', title: 'Other clients, large objects: bytes per CPU second' },
] as const;

function isIn(panel: (typeof PANELS)[number], row: Row): boolean {
  return row.workload.table === panel.table && row.workload.unit === panel.unit && ratioOf(row) !== undefined;
}

export function isCharted(row: Row): boolean {
  return PANELS.some((panel) => isIn(panel, row));
}

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}"${attributes === '' ? '' : ` ${attributes}`}>${escaped}</text>`;
}

function bar(x: number, y: number, width: number, height: number, color: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${color}"/>`;
}

function drawRow(row: Row, top: number, largest: number): readonly string[] {
  const width = (ratio: number): number => Math.round((ratio / largest) * BARS_WIDTH);
  const ratio = ratioOf(row) ?? 0;
  return [
    text(BARS_LEFT - 10, top + 15, row.workload.work, 'text-anchor="end"'),
    bar(BARS_LEFT, top, width(ratio), 14, COLORS.ours),
    bar(BARS_LEFT, top + 15, width(1), 6, COLORS.peer),
    text(BARS_LEFT + BARS_WIDTH + 12, top + 15, formatRatio(ratio)),
  ];
}

/** Omits rows without a ratio. `subtitle` names the cluster and the machine. */
export function formatChart(rows: readonly Row[], subtitle: string): string {
  const title = 'Work per server CPU second, relative to MinIO';
  const parts = [text(MARGIN, 30, title, 'font-size="17" font-weight="bold"'), text(MARGIN, 50, subtitle, 'font-size="12"')];
  let top = 60;
  for (const panel of PANELS) {
    const own = rows.filter((row) => isIn(panel, row));
    if (own.length === 0) continue;
    const largest = Math.max(1, ...own.map((row) => ratioOf(row) ?? 0));
    parts.push(text(MARGIN, top + 22, panel.title, 'font-weight="bold"'));
    parts.push(...own.flatMap((row, index) => drawRow(row, top + 34 + index * ROW_HEIGHT, largest)));
    top += 34 + own.length * ROW_HEIGHT;
  }
  parts.push(bar(BARS_LEFT, top + 10, 14, 12, COLORS.ours), text(BARS_LEFT + 20, top + 21, 'OpenLake'));
  parts.push(bar(BARS_LEFT + 110, top + 13, 14, 6, COLORS.peer), text(BARS_LEFT + 130, top + 21, 'MinIO (1 x)'));
  const size = `width="${WIDTH}" height="${top + 40}" viewBox="0 0 ${WIDTH} ${top + 40}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" ${size} font-family="sans-serif" font-size="13" fill="${COLORS.text}">`,
    `<title>${title}</title>`,
    // Keeps the text legible on a dark page.
    bar(0, 0, WIDTH, top + 40, '#ffffff'),
    ...parts,
    '</svg>\n',
  ].join('\n');
}
