/** The picture of nodes, drives and erasure sets: cards for a few, a heat map for many, and a drawer for one. */
import { Alert, Checkbox, Drawer, SegmentedControl, Stack, TextInput } from '@mantine/core';
import { CircleCheck, Search } from 'lucide-react';
import { type JSX, useCallback, useMemo, useState } from 'react';
import type { ClusterStatus, NodeStatus } from '../../../cluster-api/contract.ts';
import { countOf, formatCount } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { EmptyState } from '../ui/states.tsx';
import { UserText } from '../ui/user-text.tsx';
import { NodeCard, SetCard } from './cards.tsx';
import { NodeDetails, SetDetails } from './details.tsx';
import { HeatMap, Legend, type Tile } from './heat-map.tsx';
import { erasureSets, nodeTile, setTile } from './topology.ts';

const MAX_CARDS = 12;
const MAX_CALLOUTS = 6;
const VIEWS = [
  { value: 'nodes', label: 'By node' },
  { value: 'sets', label: 'By set' },
];
const WORDS = { nodes: { noun: 'node', label: 'Nodes' }, sets: { noun: 'erasure set', label: 'Erasure sets' } } as const;

type View = 'nodes' | 'sets';
type Selection = { readonly view: View; readonly id: number };

function describe({ nodes, sets }: ClusterStatus): string {
  const drives = nodes.reduce((sum, node) => sum + node.drives.length, 0);
  const counts = [countOf(nodes.length, 'node'), countOf(drives, 'drive'), countOf(sets.length, 'erasure set')];
  if (nodes.length <= MAX_CARDS) return counts.join(' · ');
  // Tiles have no room for these.
  const withRdma = nodes.filter(({ details }) => details?.rdma.state === 'hardware').length;
  const withTls = nodes.filter(({ details }) => details !== null && details.s3Tls !== 'off').length;
  return [...counts, `RDMA on ${formatCount(withRdma)}`, `TLS for S3 on ${formatCount(withTls)}`].join(' · ');
}

export function ClusterPicture({ status, isStale }: { readonly status: ClusterStatus; readonly isStale: boolean }): JSX.Element {
  const [view, setView] = useState<View>('nodes');
  const [search, setSearch] = useState('');
  const [isProblemsOnly, setProblemsOnly] = useState(false);
  const [selection, setSelection] = useState<Selection>();
  const [isOpen, setOpen] = useState(false);
  const select = useCallback(
    (id: number) => {
      setSelection({ view, id });
      setOpen(true);
    },
    [view],
  );

  const { nodes } = status;
  const sets = useMemo(() => erasureSets({ nodes, sets: status.sets }), [nodes, status.sets]);
  const text = search.trim().toLowerCase();
  const matches = (node: NodeStatus | undefined): boolean => `${node?.name} ${node?.address}`.toLowerCase().includes(text);
  // A problem of the whole cluster would mark every tile, and hide the one that matters.
  const local = status.problems.filter((problem) => problem.severity !== 'info' && problem.nodes.length < nodes.length);
  const named = new Set(local.flatMap((problem) => problem.nodes));
  const found =
    view === 'nodes'
      ? nodes.filter(matches).map((node) => nodeTile(node, named.has(node.id)))
      : sets.filter(({ name, slots }) => name.toLowerCase().includes(text) || slots.some(({ node }) => matches(node))).map(setTile);
  const troubled = found.filter(({ tone }) => tone !== undefined);
  const tiles = isProblemsOnly ? troubled : found;
  const ids = new Set(tiles.map(({ id }) => id));
  const { noun, label } = WORDS[view];

  const node = selection?.view === 'nodes' ? nodes.find(({ id }) => id === selection.id) : undefined;
  const set = selection?.view === 'sets' ? sets.find(({ id }) => id === selection.id) : undefined;

  const controls = (
    <>
      <Checkbox size="xs" label="Only problems" checked={isProblemsOnly} onChange={(event) => setProblemsOnly(event.target.checked)} />
      <TextInput
        size="xs"
        w={170}
        type="search"
        aria-label="Filter by name"
        placeholder="Filter by name"
        leftSection={<Search size={13} aria-hidden />}
        value={search}
        onChange={(event) => setSearch(event.target.value)}
      />
      <SegmentedControl size="xs" aria-label="View" data={VIEWS} value={view} onChange={(value) => setView(value as View)} />
    </>
  );
  return (
    <Section title="Nodes and drives" description={describe(status)} actions={controls}>
      {tiles.length === 0 && found.length === 0 && <EmptyState icon={Search} title={`No ${noun} matches`} />}
      {tiles.length === 0 && found.length > 0 && <EmptyState icon={CircleCheck} title={`No ${noun} has a problem`} />}
      {tiles.length > MAX_CARDS && (
        <Stack gap="xs">
          {troubled.length > 0 && <Callouts tiles={troubled} onSelect={select} />}
          <HeatMap key={view} label={label} tiles={tiles} onSelect={select} />
          <Legend />
        </Stack>
      )}
      {tiles.length > 0 && tiles.length <= MAX_CARDS && (
        <ul className="cards" aria-label={label}>
          {view === 'nodes'
            ? nodes.map((one) => ids.has(one.id) && <NodeCard key={one.id} node={one} onSelect={select} />)
            : sets.map((one) => ids.has(one.id) && <SetCard key={one.id} set={one} onSelect={select} />)}
        </ul>
      )}
      <Drawer
        opened={isOpen && (node ?? set) !== undefined}
        onClose={() => setOpen(false)}
        size={620}
        title={<UserText>{(node ?? set)?.name ?? ''}</UserText>}
      >
        {isStale && (
          <Alert color="gray" mb="md">
            These details are stale, because no current status has arrived.
          </Alert>
        )}
        {node && <NodeDetails node={node} sets={sets} onSelectSet={(id) => setSelection({ view: 'sets', id })} />}
        {set && <SetDetails set={set} onSelectNode={(id) => setSelection({ view: 'nodes', id })} />}
      </Drawer>
    </Section>
  );
}

/** Names the marked tiles, the critical ones first. */
function Callouts({ tiles, onSelect }: { readonly tiles: readonly Tile[]; readonly onSelect: (id: number) => void }): JSX.Element {
  const worst = tiles.toSorted((one, other) => Number(other.tone === 'critical') - Number(one.tone === 'critical'));
  return (
    <div className="callouts">
      {worst.slice(0, MAX_CALLOUTS).map(({ id, name, summary, tone }) => (
        <button key={id} type="button" data-tone={tone} onClick={() => onSelect(id)}>
          <strong>{name}</strong> {summary}
        </button>
      ))}
      {tiles.length > MAX_CALLOUTS && <span className="caption">and {formatCount(tiles.length - MAX_CALLOUTS)} more</span>}
    </div>
  );
}
