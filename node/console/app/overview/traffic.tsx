/** What the cluster does now, and did in the last five minutes. */
import { AreaChart } from '@mantine/charts';
import { type JSX, memo } from 'react';
import type { TrafficPoint } from '../../../cluster-api/contract.ts';
import { formatBytes, formatCount } from '../ui/format.ts';

const WINDOW_MS = 300_000;

type Series = { readonly name: Exclude<keyof TrafficPoint, 'timeMs'>; readonly label: string; readonly color: string };
type Chart = {
  readonly title: string;
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  /** The least top of the scale, so that the noise of an idle cluster stays flat. */
  readonly leastTop: number;
  /** Scales end at a round multiple of a power of this. */
  readonly base: number;
};

const rounded = (value: number): string => (value >= 100 ? formatCount(value) : String(Number(value.toFixed(value >= 1 ? 1 : 2))));
const perSecond = (value: number): string => `${rounded(value)}/s`;

const CHARTS: readonly Chart[] = [
  {
    title: 'Throughput',
    series: [
      { name: 'readBytesPerSecond', label: 'Read', color: 'var(--accent)' },
      { name: 'writeBytesPerSecond', label: 'Write', color: 'var(--accent-second)' },
    ],
    format: (value) => `${formatBytes(value)}/s`,
    leastTop: 1024 ** 2,
    base: 1024,
  },
  {
    title: 'Requests',
    series: [{ name: 'requestsPerSecond', label: 'All requests', color: 'var(--accent)' }],
    format: perSecond,
    leastTop: 10,
    base: 1000,
  },
  {
    title: 'Latency',
    series: [
      { name: 'p50Ms', label: 'Median', color: 'var(--accent)' },
      { name: 'p99Ms', label: 'p99', color: 'var(--accent-second)' },
    ],
    format: (value) => (value >= 1000 ? `${rounded(value / 1000)} s` : `${rounded(value)} ms`),
    leastTop: 10,
    base: 1000,
  },
  {
    title: 'Errors',
    series: [{ name: 'errorsPerSecond', label: '5xx responses', color: 'var(--critical)' }],
    format: perSecond,
    leastTop: 1,
    base: 1000,
  },
];

/** A round value, so that the scale does not move with every poll. */
function scaleTop(peak: number, { leastTop, base }: Chart): number {
  if (peak <= leastTop) return leastTop;
  const unit = base ** Math.floor(Math.log(peak) / Math.log(base));
  const decade = unit * 10 ** Math.floor(Math.log10(peak / unit));
  return Math.min(unit * base, decade * ([1.5, 2, 3, 4, 6, 8, 10].find((step) => step * decade >= peak) ?? 10));
}

export const Traffic = memo(function TrafficCharts({ points }: { readonly points: readonly TrafficPoint[] }): JSX.Element {
  return (
    <section className="traffic" aria-label="Traffic">
      {CHARTS.map((chart) => (
        <TrafficChart key={chart.title} chart={chart} points={points} />
      ))}
    </section>
  );
});

function TrafficChart({ chart, points }: { readonly chart: Chart; readonly points: readonly TrafficPoint[] }): JSX.Element {
  const { title, format } = chart;
  const last = points.at(-1);
  const endMs = last?.timeMs ?? WINDOW_MS;
  const peak = Math.max(0, ...points.flatMap((point) => chart.series.map(({ name }) => point[name] ?? 0)));
  const top = scaleTop(peak, chart);
  // A red line at zero would look like a problem.
  const series = chart.series.map((one) => (peak === 0 && chart.series.length === 1 ? { ...one, color: 'var(--neutral)' } : one));
  return (
    <section className="section traffic-chart" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span className="caption">5 min</span>
      </header>
      <dl>
        {series.map(({ name, label, color }) => {
          const value = last?.[name] ?? null;
          return (
            <div key={name}>
              <dt className="caption">
                <span className="swatch" style={{ background: color }} />
                {label}
              </dt>
              <dd className="figure">{value === null ? '–' : format(value)}</dd>
            </div>
          );
        })}
      </dl>
      <div className="traffic-plot" aria-hidden>
        <span className="caption">{peak > 0 ? format(top) : 'None in this period'}</span>
        <AreaChart
          h={60}
          data={[...points]}
          dataKey="timeMs"
          series={series}
          valueFormatter={format}
          curveType="linear"
          strokeWidth={1.5}
          fillOpacity={0.18}
          gridAxis="none"
          connectNulls={false}
          accessibilityLayer={false}
          withDots={false}
          withXAxis={false}
          withYAxis={false}
          xAxisProps={{ type: 'number', domain: [endMs - WINDOW_MS, endMs], allowDataOverflow: true }}
          yAxisProps={{ domain: [0, top] }}
          areaChartProps={{ margin: { top: 1, right: 0, bottom: 1, left: 0 } }}
          tooltipProps={{ labelFormatter: (timeMs) => new Date(Number(timeMs)).toLocaleTimeString(), wrapperStyle: { zIndex: 2 } }}
        />
      </div>
    </section>
  );
}
