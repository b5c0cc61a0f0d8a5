/** Draws the main ratios to MinIO of `npm run bench` as SVG, on one scale. Pure. */
import { formatSpread, type Samples, type Summary } from './summary.ts';

const WIDTH = 760;
const MARGIN = 20;
const BARS_LEFT = 270;
const BARS_TOP = 70;
const BARS_WIDTH = 340;
const ROW_HEIGHT = 28;
const COLORS = { ours: '#1f6feb', peer: '#9aa4af', text: '#1f2328' } as const;
/** The label of each load. Small objects are left out: on the scale of their ratios, these bars could not be told apart. */
const LABELS: Readonly<Record<string, string>> = {
  Read: 'Python client, read',
  Write: 'Python client, write',
  'GET 16 MiB': 'Other clients, GET',
  'PUT 16 MiB, unsigned': 'Other clients, PUT',
};

function labelOf({ workload: { work, setup } }: Summary): string | undefined {
  const label = LABELS[work.replace(', 12 + 4', '').replace(', TLS', '')];
  return label && `${setup.data} + ${setup.parity}${setup.tls ? ', TLS' : ''}: ${label}`;
}

export function isCharted(row: Summary): boolean {
  return labelOf(row) !== undefined && row.ratio !== undefined;
}

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}"${attributes === '' ? '' : ` ${attributes}`}>${escaped}</text>`;
}

function bar(x: number, y: number, width: number, height: number, color: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${color}"/>`;
}

function range(x: number, y: number, width: number): string {
  return `<path d="M${x} ${y - 4}v8m0 -4h${width}m0 -4v8" fill="none" stroke="${COLORS.text}" stroke-width="1.5"/>`;
}

function drawRow(row: Summary, top: number, largest: number): readonly string[] {
  const width = (ratio: number): number => Math.round((ratio / largest) * BARS_WIDTH);
  const { median = 0, min = 0, max = 0 } = row.ratio ?? {};
  return [
    text(BARS_LEFT - 10, top + 15, labelOf(row) ?? '', 'text-anchor="end"'),
    bar(BARS_LEFT, top, width(median), 14, COLORS.ours),
    ...(min < max ? [range(BARS_LEFT + width(min), top + 7, width(max) - width(min))] : []),
    bar(BARS_LEFT, top + 15, width(1), 6, COLORS.peer),
    text(BARS_LEFT + BARS_WIDTH + 12, top + 15, formatSpread(row.ratio)),
  ];
}

/** Omits rows without a ratio. `subtitle` names the cluster and the machine. */
export function formatChart(rows: readonly Summary[], subtitle: string, samples: Samples = 'runs'): string {
  const title = 'Large objects: bytes per server CPU second, relative to MinIO';
  const parts = [text(MARGIN, 30, title, 'font-size="17" font-weight="bold"'), text(MARGIN, 50, subtitle, 'font-size="12"')];
  const charted = rows.filter(isCharted);
  const largest = Math.max(1, ...charted.map((row) => row.ratio?.max ?? 0));
  parts.push(...charted.flatMap((row, index) => drawRow(row, BARS_TOP + index * ROW_HEIGHT, largest)));
  const top = BARS_TOP + charted.length * ROW_HEIGHT;
  parts.push(bar(BARS_LEFT, top + 10, 14, 12, COLORS.ours), text(BARS_LEFT + 20, top + 21, 'OpenLake'));
  parts.push(bar(BARS_LEFT + 110, top + 13, 14, 6, COLORS.peer), text(BARS_LEFT + 130, top + 21, 'MinIO (1 x)'));
  // Rows differ in their number of runs after a failure or the time limit.
  const runs = [...new Set(charted.map((row) => row.runs))].toSorted((one, other) => one - other).join(' or ');
  if (runs !== '1')
    parts.push(range(BARS_LEFT + 230, top + 16, 14), text(BARS_LEFT + 250, top + 21, `Range of ${runs} ${samples}; bars are medians`));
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
