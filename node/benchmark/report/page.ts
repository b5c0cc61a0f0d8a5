/** A report as one HTML page that loads nothing and runs no script. Pure. */
import { count } from '../../text/count.ts';
import { formatSize } from '../../text/size.ts';
import { LARGE_BYTES, SMALL_BYTES } from '../contract.ts';
import { describeCores } from '../cores.ts';
import { highest } from '../measurement.ts';
import { isLarge } from '../options.ts';
import type { Ranked } from '../slowest.ts';
import type { Report, Row } from './assess.ts';
import { barChart, sweepChart } from './charts.ts';
import { type Markup, markup } from './markup.ts';
import {
  COLUMNS,
  cellsOf,
  coreHeadline,
  describeCluster,
  describeTail,
  formatRate,
  formatSpeed,
  formatThroughput,
  type Headline,
  iopsHeadline,
  limitEntries,
  notesOf,
  slowestHeadlines,
  titleOf,
} from './wording.ts';

const CHARTED_PARTS = 8;

const STYLE = markup`
:root { color-scheme: light dark; --text: #1b2430; --dim: #566173; --line: #dde2e9; --page: #f6f8fa; --card: #fff; --main: #1d69c4; --alert: #b8430f; }
@media (prefers-color-scheme: dark) {
  :root { --text: #e6eaf0; --dim: #a0aab8; --line: #323b48; --page: #12161c; --card: #1a2029; --main: #6aaeff; --alert: #ff9d66; }
}
body { margin: 0; background: var(--page); color: var(--text); font: 15px/1.5 system-ui, sans-serif; }
main { max-width: 1120px; margin: auto; padding: 24px; overflow-wrap: anywhere; }
h1 { margin: 0; font-size: 26px; } h2 { margin: 32px 0 12px; font-size: 18px; } h3 { margin: 0; font-size: 15px; }
p { margin: 4px 0; } .dim { color: var(--dim); }
.cards, .charts { display: grid; gap: 12px; margin: 12px 0; grid-template-columns: repeat(auto-fit, minmax(min(100%, 240px), 1fr)); }
.charts { grid-template-columns: repeat(auto-fit, minmax(min(100%, 420px), 1fr)); }
.card, figure { margin: 0; padding: 14px 16px; background: var(--card); border: 1px solid var(--line); border-radius: 8px; }
.card + .card:not(.cards > *) { margin-top: 12px; } .scroll { overflow-x: auto; }
.card strong { display: block; font-size: 22px; line-height: 1.3; } .parts strong { font-size: 16px; }
figcaption { margin-bottom: 8px; font-weight: 600; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 6px 10px; text-align: left; } td { white-space: nowrap; }
thead th { overflow-wrap: normal; vertical-align: bottom; color: var(--dim); font-weight: 500; } .scroll tbody tr { border-top: 1px solid var(--line); }
.bars th { width: 42%; padding-left: 0; font-weight: 400; } .bars td:last-child { padding-right: 0; text-align: right; }
.track { width: 45%; } .bar { height: 14px; min-width: 2px; border-radius: 3px; background: var(--main); } .marked { background: var(--alert); }
svg text { fill: var(--dim); font-size: 12px; } .grid { stroke: var(--line); } .target { stroke: var(--dim); stroke-dasharray: 5 4; }
.p99 { color: var(--alert); } .p50 { color: var(--main); }
polyline { fill: none; stroke: currentColor; stroke-width: 2; } circle { fill: currentColor; }
`;

function table(columns: readonly string[], rows: readonly (readonly (string | number)[])[]): Markup {
  const head = columns.map((column) => markup`<th scope="col">${column}</th>`);
  const body = rows.map((cells) => markup`<tr>${cells.map((cell) => markup`<td>${cell}</td>`)}</tr>`);
  return markup`<div class="card scroll" tabindex="0"><table><thead><tr>${head}</tr></thead><tbody>${body}</tbody></table></div>`;
}

function card({ label, value, detail }: Headline): Markup {
  return markup`<div class="card"><span class="dim">${label}</span><strong>${value}</strong><span class="dim">${detail}</span></div>`;
}

function headlines(report: Report): Headline[] {
  const best = (label: string, workload: string): Headline[] => {
    const own = report.rows.filter((row) => row.workload === workload);
    const row = highest(own, ({ bytesPerSecond }) => bytesPerSecond);
    if (row === undefined) return [];
    if (workload === 'small') return [{ label, value: formatRate(row.objectsPerSecond), detail: describeTail(row) }];
    return [{ label, value: formatSpeed(row.workload, row), detail: `over ${row.transport}` }];
  };
  return [
    iopsHeadline(report) ?? [],
    best('Peak IOPS', 'small'),
    best('Large reads', 'large'),
    best('Checkpoint', 'checkpoint'),
    best('Shared object', 'shared'),
    best('Listings', 'list'),
  ].flat();
}

function slowdownChart(title: string, parts: readonly Ranked[]): Markup {
  const bars = parts
    .slice(0, CHARTED_PARTS)
    .map(({ name, slowdown, isOutlier }) => ({ label: name, value: slowdown, text: `${slowdown.toFixed(1)} ×`, isMarked: isOutlier }));
  return barChart(`${title}: time relative to the others`, bars);
}

function describeData({ workload, dataBytes }: Row): string {
  if (workload === 'shared') return `${formatSize(dataBytes)} in one object`;
  const bytes = isLarge(workload) ? LARGE_BYTES : SMALL_BYTES;
  return `${formatSize(dataBytes)} in ${count(dataBytes / bytes, workload === 'checkpoint' ? 'part' : 'object')}`;
}

function loadTable({ rows }: Report): Markup {
  const cells = rows.map((row) => [
    titleOf(row),
    `${row.seconds.toFixed(1)} s`,
    describeData(row),
    row.concurrency,
    row.requests.toLocaleString('en-US'),
    row.busiestCore === null ? '-' : describeCores([row.busiestCore]),
  ]);
  return table(['Workload', 'Duration', 'Data', 'In flight on each node', 'Requests', 'Busiest core'], cells);
}

function nodeTable({ nodes, rows }: Report): Markup {
  const cells = nodes.map(({ name, cpus, cores, ioEngine, drives, nic }, index) => [
    name,
    cpus,
    `${cores} (${ioEngine})`,
    drives,
    nic === undefined ? '-' : `${(nic.bytesPerSecond * 8) / 1e9} Gbit/s`,
    ...rows.map(({ workload, nodes: loads }) => {
      const rates = loads[index] ?? { bytesPerSecond: 0, objectsPerSecond: 0 };
      return workload === 'list' ? formatSpeed(workload, rates) : formatThroughput(rates.bytesPerSecond);
    }),
  ]);
  return table(['Node', 'CPUs', 'Threads', 'Drives', 'NIC', ...rows.map(titleOf)], cells);
}

export function reportPage(report: Report): string {
  const { cluster, rows, slowest } = report;
  const throughput = rows
    .filter(({ workload }) => workload !== 'list')
    .map((row) => ({ label: titleOf(row), value: row.bytesPerSecond, text: formatThroughput(row.bytesPerSecond) }));
  const limits = limitEntries(report).map(
    ({ title, evidence, advice }) =>
      markup`<div class="card"><h3>Limited by ${title}</h3><p class="dim">${evidence}</p><p>${advice}</p></div>`,
  );
  const notes = notesOf(report).map((note) => markup`<li>${note}</li>`);
  return markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>OpenLake benchmark: ${cluster}</title><style>${STYLE}</style></head>
<body><main>
<h1>Benchmark of ${cluster}</h1><p class="dim">${describeCluster(report)}</p>
<div class="cards">${headlines(report).map(card)}</div>
${notes.length === 0 ? [] : markup`<ul>${notes}</ul>`}
<h2>Results</h2>${table(COLUMNS, rows.map(cellsOf))}
<div class="charts">${barChart('Total throughput', throughput)}${sweepChart(report.sweep)}</div>
<h2>Load</h2>${loadTable(report)}
<h2>What to change</h2>${limits}
<h2>Slowest parts</h2><div class="cards parts">${[slowestHeadlines(report), coreHeadline(report) ?? []].flat().map(card)}</div>
<div class="charts">${slowdownChart('Nodes', slowest.nodes)}${slowdownChart('Drives', slowest.drives)}${slowdownChart('Links', slowest.links)}</div>
<h2>Nodes and their share of the load</h2>${nodeTable(report)}
</main></body></html>
`.source;
}
