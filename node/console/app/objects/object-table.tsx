/** The rows of a folder. */
import { Checkbox, Table, type TableThProps } from '@mantine/core';
import { File, FileX, Folder } from 'lucide-react';
import { type Dispatch, type JSX, memo, type SetStateAction, useDeferredValue } from 'react';
import { Link, useNavigate } from 'react-router';
import { StatusBadge } from '../ui/badges.tsx';
import { formatBytes, formatTime } from '../ui/format.ts';
import { SortHeading } from '../ui/sort-heading.tsx';
import { UserText } from '../ui/user-text.tsx';
import type { FolderRow } from './folder-rows.ts';
import { type Column, nextOrder } from './order.ts';
import { linkTo, linkToFolder, type Place } from './place.ts';

const ICONS = { folder: Folder, object: File, 'delete-marker': FileX } as const;
/** Rows that fill a screen. They are painted before the others are rendered. */
const FIRST_ROWS = 25;

type Select = Dispatch<SetStateAction<ReadonlySet<string>>>;
type Props = {
  readonly entries: readonly FolderRow[];
  readonly place: Place;
  readonly selected: ReadonlySet<string>;
  readonly select: Select;
};
/** Without `select`, the table has no column for checkboxes. */
type RowProps = {
  readonly entry: FolderRow;
  readonly name: string;
  readonly target: string;
  readonly isSelected: boolean;
  readonly select: Select | undefined;
};

const isSelectable = ({ mayDelete, mayDownload }: FolderRow): boolean => mayDelete || mayDownload;

type HeadingProps = { readonly column: Column; readonly place: Place; readonly children: string } & TableThProps;

function Heading({ column, place, children, ...cell }: HeadingProps): JSX.Element {
  const navigate = useNavigate();
  const direction = place.order === column ? 'ascending' : place.order === `-${column}` ? 'descending' : 'none';
  const sort = (): void => void navigate(linkTo({ ...place, order: nextOrder(place.order, column) }), { replace: true });
  return (
    <SortHeading {...cell} direction={direction} onSort={sort}>
      {children}
    </SortHeading>
  );
}

export function ObjectTable({ entries, place, selected, select }: Props): JSX.Element {
  const selectable = entries.filter(isSelectable);
  const count = selectable.filter(({ key }) => selected.has(key)).length;
  const isComplete = useDeferredValue(true, false);
  return (
    <Table highlightOnHover layout="fixed" aria-label="Objects" className="object-table">
      <Table.Thead>
        <Table.Tr>
          {selectable.length > 0 && (
            <Table.Th w={32} pr={0}>
              <Checkbox
                size="xs"
                aria-label="Select all"
                checked={count === selectable.length}
                indeterminate={count > 0 && count < selectable.length}
                onChange={() => select(new Set(count === selectable.length ? [] : selectable.map(({ key }) => key)))}
              />
            </Table.Th>
          )}
          <Heading column="name" place={place}>
            Name
          </Heading>
          <Heading column="size" place={place} w={104} ta="right">
            Size
          </Heading>
          <Heading column="modified" place={place} w={210} visibleFrom="sm">
            Modified
          </Heading>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {(isComplete ? entries : entries.slice(0, FIRST_ROWS)).map((entry) => (
          <Row
            key={entry.key}
            entry={entry}
            name={entry.key.slice(place.prefix.length) || '(this folder)'}
            target={(entry.kind === 'folder' ? linkToFolder(place, entry.key) : linkTo({ ...place, key: entry.key })).search}
            isSelected={selected.has(entry.key)}
            select={selectable.length > 0 ? select : undefined}
          />
        ))}
      </Table.Tbody>
    </Table>
  );
}

const Row = memo(({ entry, name, target, isSelected, select }: RowProps): JSX.Element => {
  const { kind, key, sizeBytes, modified, isDeleted } = entry;
  const Icon = ICONS[kind];
  const toggle = (): void => select?.((keys) => keys.symmetricDifference(new Set([key])));
  return (
    <Table.Tr data-selected={isSelected || undefined}>
      {select !== undefined && (
        <Table.Td pr={0}>
          {isSelectable(entry) && <Checkbox size="xs" aria-label={`Select ${name}`} checked={isSelected} onChange={toggle} />}
        </Table.Td>
      )}
      <Table.Td>
        <Link to={{ search: target }} className="object-link" data-kind={kind}>
          <Icon size={16} aria-hidden />
          <UserText isTruncated>{name.trim() === '' ? JSON.stringify(name) : name}</UserText>
        </Link>
      </Table.Td>
      <Table.Td ta="right" c="dimmed">
        {isDeleted ? <StatusBadge>Deleted</StatusBadge> : sizeBytes !== undefined && formatBytes(sizeBytes)}
      </Table.Td>
      <Table.Td c="dimmed" visibleFrom="sm">
        {modified !== undefined && formatTime(modified)}
      </Table.Td>
    </Table.Tr>
  );
});
