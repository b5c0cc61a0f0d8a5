/** Whether the data is safe, and how many more failures the cluster tolerates. */

import { CircleCheck, CircleHelp, HeartPulse, type LucideIcon, OctagonAlert, TriangleAlert } from 'lucide-react';
import type { JSX } from 'react';
import type { ClusterStatus, HealthState, Tolerance } from '../../../cluster-api/contract.ts';
import { messageOf } from '../../../text/message-of.ts';
import { countOf, formatCount } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import type { LiveStatus } from './live-status.ts';
import { TONES } from './states.tsx';

const ICONS: Readonly<Record<HealthState, LucideIcon>> = {
  Healthy: CircleCheck,
  Healing: HeartPulse,
  Degraded: TriangleAlert,
  ReadOnly: OctagonAlert,
  Offline: OctagonAlert,
};

export function Verdict({ status, live }: { readonly status: ClusterStatus; readonly live: LiveStatus }): JSX.Element {
  const { isStale, error, receivedMs } = live;
  const Icon = isStale ? CircleHelp : ICONS[status.state];
  const serving = status.nodes.filter(({ state }) => state !== 'Unreachable' && state !== 'Starting').length;
  const drives = status.nodes.flatMap((node) => node.drives).filter(({ state }) => state !== 'Unused');
  const reported = status.nodes.flatMap((node) => (node.details === null ? [] : node.drives));
  const healthy = reported.filter(({ state }) => state === 'Healthy').length;
  const unknown = drives.filter(({ state }) => state === 'Healthy').length - healthy;
  return (
    <div className="section verdict" role="status" aria-label="Cluster health" data-tone={isStale ? 'warning' : TONES[status.state]}>
      <div className="verdict-statement">
        <span className="verdict-icon">
          <Icon size={22} aria-hidden />
        </span>
        <div>
          <h2>{isStale ? 'The current state is unknown' : status.headline}</h2>
          <p>
            {isStale
              ? `No status has arrived since ${new Date(receivedMs).toLocaleString()}, so this page is stale. The console keeps trying.`
              : status.summary}
          </p>
          {error !== null && (
            <p>
              <UserText>{messageOf(error)}</UserText>
            </p>
          )}
        </div>
      </div>
      {!isStale && (
        <dl className="verdict-facts">
          <ToleranceFact label="Writes" tolerance={status.tolerance.writes} />
          <ToleranceFact label="Reads" tolerance={status.tolerance.reads} />
          <div>
            <dt>Nodes serving</dt>
            <dd className="figure">
              {formatCount(serving)} of {formatCount(status.nodes.length)}
            </dd>
            <dd className="caption">
              {formatCount(healthy)} of {countOf(drives.length, 'drive')} healthy{unknown > 0 && `, ${formatCount(unknown)} not known`}
            </dd>
          </div>
        </dl>
      )}
    </div>
  );
}

function ToleranceFact({ label, tolerance }: { readonly label: string; readonly tolerance: Tolerance | null }): JSX.Element {
  if (tolerance === null) {
    return (
      <div>
        <dt>{label}</dt>
        <dd className="figure" data-tone="critical">
          Unavailable
        </dd>
        <dd className="caption">in at least one erasure set</dd>
      </div>
    );
  }
  const { nodes, drives, lowerBounds = [] } = tolerance;
  if (lowerBounds.includes('nodes')) {
    return (
      <div>
        <dt>{label} survive the loss of</dt>
        <dd className="figure">{nodes === 0 ? 'Not known yet' : `At least ${countOf(nodes, 'node')}`}</dd>
        <dd className="caption">some nodes report no details</dd>
      </div>
    );
  }
  const driveFailures = `${countOf(drives, 'drive')} in each set`;
  const caption = drives === 0 ? 'and no more drives' : `${nodes === 0 ? 'but' : 'or'} ${driveFailures}`;
  return (
    <div>
      <dt>{label} survive the loss of</dt>
      <dd className="figure" data-tone={nodes === 0 ? 'warning' : undefined}>
        {nodes === 0 ? 'No more nodes' : countOf(nodes, 'more node')}
      </dd>
      <dd className="caption">{lowerBounds.includes('drives') ? 'some nodes report no details' : caption}</dd>
    </div>
  );
}
