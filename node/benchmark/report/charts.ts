/** The charts of a report's page, without scripts. Pure. */
import { formatLatency } from '../../text/duration.ts';
import { hasPercentile, type Percentile, type Totals } from '../measurement.ts';
import { TARGET_P99_US } from '../sweep.ts';
import { type Markup, markup } from './markup.ts';
import { formatRate } from './wording.ts';

export type Bar = { readonly label: string; readonly value: number; readonly text: string; readonly isMarked?: boolean };

export function barChart(title: string, bars: readonly Bar[]): Markup {
  if (bars.length === 0) return markup``;
  const most = Math.max(...bars.map(({ value }) => value)) || 1;
  const rows = bars.map(
    ({ label, value, text, isMarked }) =>
      markup`<tr><th scope="row">${label}</th><td class="track"><div class="bar ${isMarked === true ? 'marked' : ''}" style="width:${((100 * value) / most).toFixed(1)}%"></div></td><td>${text}</td></tr>`,
  );
  return markup`<figure><figcaption>${title}</figcaption><table class="bars">${rows}</table></figure>`;
}

const PLOT = { left: 76, right: 490, top: 16, bottom: 220 } as const;

/** Latency on a logarithmic axis over the rate, with a point for each step. */
export function sweepChart(steps: readonly Totals[]): Markup {
  const stepsWith = (name: Percentile): Totals[] => steps.filter((step) => hasPercentile(step, name));
  const sweep = stepsWith('p50');
  if (sweep.length === 0) return markup``;
  const lowest = Math.floor(Math.log10(Math.min(TARGET_P99_US / 2, ...sweep.map(({ p50Us }) => p50Us))));
  const highest = Math.ceil(
    Math.log10(Math.max(TARGET_P99_US * 2, ...sweep.map((step) => (hasPercentile(step, 'p99') ? step.p99Us : step.p50Us)))),
  );
  const fastest = Math.max(1, ...sweep.map(({ objectsPerSecond }) => objectsPerSecond));
  const magnitude = 10 ** Math.floor(Math.log10(fastest / 4));
  const tick = Math.ceil(fastest / 4 / magnitude) * magnitude;
  const x = (rate: number): string => (PLOT.left + ((PLOT.right - PLOT.left) * rate) / (4 * tick)).toFixed(1);
  const y = (us: number): string => (PLOT.bottom - ((PLOT.bottom - PLOT.top) * (Math.log10(us) - lowest)) / (highest - lowest)).toFixed(1);
  const levels = Array.from({ length: highest - lowest + 1 }, (_, index) => 10 ** (lowest + index)).map(
    (us) =>
      markup`<line class="${us === TARGET_P99_US ? 'target' : 'grid'}" x1="${PLOT.left}" x2="${PLOT.right}" y1="${y(us)}" y2="${y(us)}"/><text x="${PLOT.left - 8}" y="${y(us)}" dy="4" text-anchor="end">${formatLatency(us).replace('.00', '')}</text>`,
  );
  const rates = [0, 1, 2, 3, 4].map(
    (index) => markup`<text x="${x(index * tick)}" y="${PLOT.bottom + 18}" text-anchor="middle">${formatRate(index * tick)}</text>`,
  );
  const series = (name: Percentile): Markup => {
    const points = stepsWith(name).map((step) => ({ step, cx: x(step.objectsPerSecond), cy: y(step[`${name}Us`]) }));
    const dots = points.map(
      ({ step, cx, cy }) =>
        markup`<circle cx="${cx}" cy="${cy}" r="4"><title>${step.concurrency} in flight on each node: ${formatRate(step.objectsPerSecond)} IOPS, ${name} ${formatLatency(step[`${name}Us`])}</title></circle>`,
    );
    return markup`<g class="${name}"><polyline points="${points.map(({ cx, cy }) => `${cx},${cy}`).join(' ')}"/>${dots}</g>`;
  };
  return markup`<figure><figcaption>Latency of small reads as the load grows: <span class="p99">● p99</span> <span class="p50">● p50</span></figcaption>
<svg viewBox="0 0 530 262" role="img" aria-label="Latency over IOPS">${levels}${rates}<text x="${(PLOT.left + PLOT.right) / 2}" y="258" text-anchor="middle">IOPS</text>${series('p50')}${series('p99')}</svg></figure>`;
}
