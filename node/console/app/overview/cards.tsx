/** A few nodes or erasure sets, each as a card with its drives. */
import { Lock, LockOpen, Zap, ZapOff } from 'lucide-react';
import type { JSX, ReactNode } from 'react';
import type { DriveStatus, NodeStatus } from '../../../cluster-api/contract.ts';
import { countOf, formatBytes, formatPercent } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { DriveCells } from './heat-map.tsx';
import { DriveBar, driveTone, fullness, type State, StateBadge, TONES } from './states.tsx';
import { codingOf, driveTroubles, type ErasureSet, RDMA_NAMES, spaceOf, tlsName } from './topology.ts';

/** More drives are drawn as cells. */
const MAX_BARS = 8;

type CardProps = {
  readonly name: string;
  readonly state: State;
  readonly caption: string;
  readonly rows: readonly { readonly key: number; readonly label: string; readonly drive: DriveStatus | undefined }[];
  readonly onSelect: () => void;
  readonly children?: ReactNode;
};

function Card({ name, state, caption, rows, onSelect, children }: CardProps): JSX.Element {
  const drives = rows.map(({ drive }) => drive);
  return (
    <li className="card" data-tone={state === 'Healthy' ? undefined : TONES[state]}>
      <div>
        <div className="card-heading">
          <button type="button" onClick={onSelect}>
            <UserText isTruncated>{name}</UserText>
          </button>
          <StateBadge state={state} />
        </div>
        <span className="caption">{caption}</span>
      </div>
      {rows.length > MAX_BARS ? (
        <div>
          <DriveCells drives={drives} />
          <span className="caption">{driveTroubles(drives).join(', ') || countOf(drives.length, 'drive')}</span>
        </div>
      ) : (
        <div className="card-drives">
          {rows.map(({ key, label, drive }) => drive && <DriveRow key={key} label={label} drive={drive} />)}
        </div>
      )}
      {children}
    </li>
  );
}

function DriveRow({ label, drive }: { readonly label: string; readonly drive: DriveStatus }): JSX.Element {
  const usage = drive.capacityBytes === 0 ? '–' : formatPercent(fullness(drive));
  const tone = driveTone(drive);
  return (
    <>
      <UserText isTruncated>{label}</UserText>
      <DriveBar drive={drive} />
      <span data-tone={tone === 'good' ? undefined : tone}>{drive.state === 'Healthy' ? usage : drive.state}</span>
    </>
  );
}

export function NodeCard({ node, onSelect }: { readonly node: NodeStatus; readonly onSelect: (id: number) => void }): JSX.Element {
  const { id, name, state, drives, details } = node;
  const { usedBytes, capacityBytes } = spaceOf(node);
  const caption = capacityBytes === 0 ? node.address : `${formatBytes(usedBytes)} of ${formatBytes(capacityBytes)}`;
  const rows = drives.map((drive) => ({ key: drive.index, label: `Drive ${drive.index}`, drive }));
  return (
    <Card name={name} state={state} caption={caption} rows={rows} onSelect={() => onSelect(id)}>
      <div className="card-footer caption">
        {details === null ? (
          'No report from this node'
        ) : (
          <>
            <span>
              {details.rdma.state === 'hardware' ? <Zap size={12} aria-hidden /> : <ZapOff size={12} aria-hidden />}
              {RDMA_NAMES[details.rdma.state]}
            </span>
            <span>
              {details.s3Tls === 'off' && details.peerTls === 'off' ? <LockOpen size={12} aria-hidden /> : <Lock size={12} aria-hidden />}
              {tlsName(details)}
            </span>
          </>
        )}
      </div>
    </Card>
  );
}

export function SetCard({ set, onSelect }: { readonly set: ErasureSet; readonly onSelect: (id: number) => void }): JSX.Element {
  const rows = set.slots.map(({ slot, node, drive }) => ({ key: slot, label: node?.name ?? '', drive }));
  return <Card name={set.name} state={set.state} caption={codingOf(set)} rows={rows} onSelect={() => onSelect(set.id)} />;
}
