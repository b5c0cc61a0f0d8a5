/**
 * Hundreds of nodes or erasure sets as tiles, with a cell for each drive. A tile draws one path for each kind of cell, and renders again
 * only if its cells change. The map is one tab stop, and the arrow keys move within it.
 */
import { type JSX, type KeyboardEvent, memo, useState } from 'react';
import type { DriveStatus } from '../../../cluster-api/contract.ts';
import type { Tone } from '../ui/badges.tsx';
import { fullness, NEARLY_FULL } from './states.tsx';

/** Cells are 8 units wide. */
const PITCH = 10;
const MAX_LABELED_TILES = 64;
const SQUARE = 'h8v8h-8z';

/** Every kind that needs attention differs in shape as well as in color. */
const CELLS = {
  low: { label: 'Healthy', shape: SQUARE },
  high: { label: 'Over half full', shape: SQUARE },
  full: { label: 'Nearly full', shape: `${SQUARE}m1.5 1.5v1.5h5v-1.5z` },
  Healing: { label: 'Healing', shape: 'm0 4a4 4 0 0 1 8 0a4 4 0 0 1-8 0z' },
  Suspect: { label: 'Suspect', shape: 'm4 0l4 8h-8z' },
  Failed: { label: 'Failed', shape: 'm1.2 1.2l5.6 5.6m0-5.6l-5.6 5.6' },
  Unreachable: { label: 'Unreachable', shape: `${SQUARE}m1.5 1.5v5h5v-5z` },
  Unused: { label: 'Unused', shape: 'm0 3h8v2h-8z' },
} as const;
type Cell = keyof typeof CELLS;

export type Tile = {
  readonly id: number;
  readonly name: string;
  /** Its state in words. */
  readonly summary: string;
  /** Undefined if nothing needs attention. */
  readonly tone: Tone | undefined;
  readonly drives: readonly (DriveStatus | undefined)[];
};

function cellOf(drive: DriveStatus | undefined): Cell {
  if (drive === undefined) return 'Unreachable';
  if (drive.state !== 'Healthy') return drive.state;
  if (fullness(drive) >= NEARLY_FULL) return 'full';
  return fullness(drive) > 0.5 ? 'high' : 'low';
}

/** `cells`: separated by commas, so that React can compare them. */
function Cells({ cells, columns }: { readonly cells: string; readonly columns: number }): JSX.Element {
  const kinds = cells === '' ? [] : (cells.split(',') as Cell[]);
  const paths = new Map<Cell, string>();
  for (const [index, kind] of kinds.entries()) {
    paths.set(kind, `${paths.get(kind) ?? ''}M${(index % columns) * PITCH} ${Math.floor(index / columns) * PITCH}${CELLS[kind].shape}`);
  }
  const rows = Math.max(1, Math.ceil(kinds.length / columns));
  return (
    <svg className="cells" viewBox={`0 0 ${columns * PITCH - 2} ${rows * PITCH - 2}`} aria-hidden="true">
      {[...paths].map(([kind, path]) => (
        <path key={kind} d={path} data-cell={kind} />
      ))}
    </svg>
  );
}

/** The cells of one node, in rows of 12. */
export function DriveCells({ drives }: { readonly drives: Tile['drives'] }): JSX.Element {
  return <Cells cells={drives.map(cellOf).join()} columns={12} />;
}

export function Legend(): JSX.Element {
  return (
    <ul className="legend" aria-label="Legend of drives">
      {Object.entries(CELLS).map(([kind, { label }]) => (
        <li key={kind}>
          <Cells cells={kind} columns={1} />
          {label}
        </li>
      ))}
    </ul>
  );
}

type TileProps = Omit<Tile, 'drives'> & {
  readonly cells: string;
  readonly columns: number;
  readonly isLabeled: boolean;
  readonly isTabStop: boolean;
  readonly onPoint: (id: number) => void;
  readonly onSelect: (id: number) => void;
};

const TileButton = memo(function TileFace(props: TileProps): JSX.Element {
  const { id, name, summary, tone, cells, columns, isLabeled, isTabStop, onPoint, onSelect } = props;
  return (
    <button
      type="button"
      className="tile"
      data-tone={tone}
      aria-label={`${name}: ${summary}`}
      title={`${name}: ${summary}`}
      tabIndex={isTabStop ? 0 : -1}
      onFocus={() => onPoint(id)}
      onPointerEnter={() => onPoint(id)}
      onClick={() => onSelect(id)}
    >
      <Cells cells={cells} columns={columns} />
      {isLabeled && <span>{name}</span>}
    </button>
  );
});

function moveFocus(event: KeyboardEvent<HTMLDivElement>): void {
  const tiles = [...event.currentTarget.querySelectorAll('button')];
  const index = tiles.indexOf(event.target as HTMLButtonElement);
  const row = getComputedStyle(event.currentTarget).gridTemplateColumns.split(' ').length;
  const targets: Readonly<Record<string, number>> = {
    ArrowLeft: index - 1,
    ArrowRight: index + 1,
    ArrowUp: index - row,
    ArrowDown: index + row,
    Home: 0,
    End: tiles.length - 1,
  };
  const target = targets[event.key];
  if (target === undefined || event.altKey || event.metaKey) return;
  event.preventDefault();
  tiles[target]?.focus();
}

type Props = { readonly label: string; readonly tiles: readonly Tile[]; readonly onSelect: (id: number) => void };

export function HeatMap({ label, tiles, onSelect }: Props): JSX.Element {
  const [pointedId, setPointedId] = useState<number>();
  const pointed = tiles.find(({ id }) => id === pointedId);
  const tabStop = pointed ?? tiles.find(({ tone }) => tone !== undefined) ?? tiles[0];
  const isLabeled = tiles.length <= MAX_LABELED_TILES;
  const mostDrives = Math.max(1, ...tiles.map(({ drives }) => drives.length));
  const columns = isLabeled ? 8 : Math.min(4, mostDrives);
  return (
    <div>
      <div className="heat-map" data-labeled={isLabeled} role="toolbar" aria-label={label} onKeyDown={moveFocus}>
        {tiles.map(({ drives, ...tile }) => (
          <TileButton
            key={tile.id}
            {...tile}
            cells={drives.map(cellOf).join()}
            columns={columns}
            isLabeled={isLabeled}
            isTabStop={tile.id === tabStop?.id}
            onPoint={setPointedId}
            onSelect={onSelect}
          />
        ))}
      </div>
      <p className="caption heat-map-readout">
        {pointed === undefined
          ? 'Each cell is a drive. Select a tile for details; arrow keys move.'
          : `${pointed.name}: ${pointed.summary}`}
      </p>
    </div>
  );
}
