/** The heading of a column by which a table can be sorted. */
import { Table, type TableThProps, UnstyledButton } from '@mantine/core';
import { ArrowDown, ArrowUp, ChevronsUpDown } from 'lucide-react';
import type { JSX } from 'react';

const ICONS = { ascending: ArrowUp, descending: ArrowDown, none: ChevronsUpDown } as const;

type Props = TableThProps & { readonly direction: keyof typeof ICONS; readonly onSort: () => void; readonly children: string };

export function SortHeading({ direction, onSort, children, ...cell }: Props): JSX.Element {
  const Icon = ICONS[direction];
  return (
    <Table.Th {...cell} aria-sort={direction === 'none' ? undefined : direction}>
      <UnstyledButton fz="xs" fw={500} c={direction === 'none' ? 'inherit' : 'var(--text)'} onClick={onSort}>
        {children} <Icon size={11} aria-hidden />
      </UnstyledButton>
    </Table.Th>
  );
}
