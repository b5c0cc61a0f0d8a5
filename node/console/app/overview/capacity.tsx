/** How full the cluster is, and when it will be full. */
import type { JSX } from 'react';
import type { Capacity } from '../../../cluster-api/contract.ts';
import { formatBytes, formatDuration, formatPercent } from '../ui/format.ts';
import { NEARLY_FULL } from './states.tsx';

const DAY_SECONDS = 86_400;
const SOON_SECONDS = 7 * DAY_SECONDS;
const FORECAST_LIMIT_SECONDS = 5 * 365 * DAY_SECONDS;

function forecast({ growthBytesPerSecond: growth, growthWindowSeconds, fullInSeconds }: Capacity): readonly [string, string] {
  if (fullInSeconds === 0) return ['A drive is full', 'Delete objects, or add a pool.'];
  if (growth === null) return ['No forecast yet', 'The nodes are still measuring growth.'];
  const period = `over ${formatDuration(growthWindowSeconds)}`;
  if (fullInSeconds === null) return ['Usage is not growing', `Measured ${period}`];
  const when = fullInSeconds > FORECAST_LIMIT_SECONDS ? 'more than 5 years' : `about ${formatDuration(fullInSeconds)}`;
  return [`First drive full in ${when}`, `At ${formatBytes(growth * DAY_SECONDS)} a day, measured ${period}`];
}

export function CapacityCard({ capacity }: { readonly capacity: Capacity }): JSX.Element {
  const { rawBytes, usableBytes, usedBytes, cacheBytes, fullInSeconds } = capacity;
  const share = (bytes: number): number => (usableBytes === 0 ? 0 : Math.min(1, bytes / usableBytes));
  const [outlook, basis] = forecast(capacity);
  const usedColor = share(usedBytes) >= NEARLY_FULL ? 'var(--warning)' : 'var(--accent)';
  const parts = [
    { label: 'Used', bytes: usedBytes, color: usedColor },
    ...(cacheBytes > 0 ? [{ label: 'Cache', bytes: cacheBytes, color: 'var(--accent-second)' }] : []),
    { label: 'Free', bytes: Math.max(0, usableBytes - usedBytes - cacheBytes), color: 'var(--border)' },
  ];
  return (
    <section className="section capacity" aria-label="Capacity">
      <header>
        <h2>Capacity</h2>
        <span className="caption">{formatBytes(rawBytes)} with parity</span>
      </header>
      <p>
        <span className="figure">{formatPercent(share(usedBytes))}</span>{' '}
        <span className="caption">of {formatBytes(usableBytes)} usable</span>
      </p>
      <div className="capacity-bar" aria-hidden>
        {parts.map(
          ({ label, bytes, color }) => bytes > 0 && <span key={label} style={{ flexGrow: share(bytes) * 100, background: color }} />,
        )}
      </div>
      <ul className="legend">
        {parts.map(({ label, bytes, color }) => (
          <li key={label} title={label === 'Cache' ? 'Free space that cache buckets borrow' : undefined}>
            <span className="swatch" style={{ background: color }} />
            {label} {formatBytes(bytes)}
          </li>
        ))}
      </ul>
      <p className="capacity-forecast">
        <strong data-tone={fullInSeconds !== null && fullInSeconds < SOON_SECONDS ? 'warning' : undefined}>{outlook}</strong>
        <span className="caption">{basis}</span>
      </p>
    </section>
  );
}
