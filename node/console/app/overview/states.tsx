/** How the states of the cluster, its nodes, drives and erasure sets look. */
import type { JSX } from 'react';
import type { DriveStatus, HealthState, NodeStatus } from '../../../cluster-api/contract.ts';
import { StatusBadge, type Tone } from '../ui/badges.tsx';

export type State = HealthState | NodeStatus['state'] | DriveStatus['state'];

export const TONES: Readonly<Record<State, Tone>> = {
  Healthy: 'good',
  Healing: 'busy',
  Starting: 'busy',
  Degraded: 'warning',
  Suspect: 'warning',
  ReadOnly: 'critical',
  Offline: 'critical',
  Failed: 'critical',
  Unreachable: 'critical',
  Unused: 'neutral',
};

export const stateName = (state: State): string => (state === 'ReadOnly' ? 'Read-only' : state);

export function StateBadge({ state }: { readonly state: State }): JSX.Element {
  return <StatusBadge tone={TONES[state]}>{stateName(state)}</StatusBadge>;
}

/** From 0 to 1. */
export function fullness({ usedBytes, capacityBytes }: Pick<DriveStatus, 'usedBytes' | 'capacityBytes'>): number {
  return capacityBytes === 0 ? 0 : Math.min(1, usedBytes / capacityBytes);
}

export const NEARLY_FULL = 0.9;

export const driveName = (drive: DriveStatus): string => drive.path || `Drive ${drive.index}`;

export const needsAttention = (drive: DriveStatus): boolean =>
  drive.state !== 'Unused' && (drive.state !== 'Healthy' || fullness(drive) >= NEARLY_FULL);

export function driveTone(drive: DriveStatus): Tone {
  return drive.state === 'Healthy' && needsAttention(drive) ? 'warning' : TONES[drive.state];
}

/** Decoration: the same value always stands beside it as text. */
export function DriveBar({ drive }: { readonly drive: DriveStatus }): JSX.Element {
  return (
    <span className="drive-bar" data-tone={driveTone(drive)} aria-hidden>
      <span style={{ width: `${fullness(drive) * 100}%` }} />
    </span>
  );
}
