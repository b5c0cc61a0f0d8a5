/** All buckets that the user can see. Filter and order apply to all of them, and the table shows one page. */

import { Anchor, Button, Group, Pagination, Stack, Table, Text, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { useQuery } from '@tanstack/react-query';
import { Database, Search } from 'lucide-react';
import { type JSX, useMemo, useState } from 'react';
import { Link, useNavigate } from 'react-router';
import type { BucketUsage } from '../../../cluster-api/contract.ts';
import { useConsole } from '../session/context.ts';
import { openDialog } from '../ui/dialogs.tsx';
import { countOf, formatBytes, formatCount, formatTime } from '../ui/format.ts';
import { Page, Section } from '../ui/page.tsx';
import { SortHeading } from '../ui/sort-heading.tsx';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { readLocation } from '../ui/typed-paths.ts';
import { UserText } from '../ui/user-text.tsx';
import { CreateBucketButton } from './create-bucket.tsx';
import { bucketListQuery, bucketPath, cacheText, REFRESH_MS, tightestLimit, totalBytes } from './usage.ts';
import { BucketBadges, hiddenBytesText, IncompleteNote, LimitBar } from './usage-parts.tsx';

const PAGE_ROWS = 50;
const TYPING_PAUSE_MS = 300;

type Column = {
  readonly label: string;
  readonly rank: (bucket: BucketUsage) => number | string;
  readonly cell: { readonly ta?: 'right'; readonly visibleFrom?: 'xs' | 'md' | 'lg'; readonly pl?: number };
};
type Order = { readonly column: Column; readonly isDescending: boolean };

const NAME: Column = { label: 'Name', rank: ({ name }) => name, cell: {} };
const SIZE: Column = { label: 'Size', rank: ({ usage }) => (usage === null ? -1 : totalBytes(usage)), cell: { ta: 'right' } };
const OBJECTS: Column = { label: 'Objects', rank: ({ usage }) => usage?.objects ?? -1, cell: { ta: 'right', visibleFrom: 'xs' } };
const LIMIT: Column = {
  label: 'Quota or cache size',
  rank: ({ usage }) => (usage === null ? -1 : (tightestLimit(usage)?.ratio ?? -1)),
  cell: { visibleFrom: 'md', pl: 40 },
};
const CREATED: Column = { label: 'Created', rank: ({ createdMs }) => createdMs, cell: { ta: 'right', visibleFrom: 'lg' } };

export function BucketList(): JSX.Element {
  const { api } = useConsole();
  const { data, error, isPending } = useQuery({ ...bucketListQuery(api), refetchInterval: REFRESH_MS });
  const buckets = data?.buckets ?? [];
  const usages = buckets.flatMap(({ usage }) => usage ?? []);
  const bytes = usages.reduce((sum, usage) => sum + totalBytes(usage), 0);
  const objects = usages.reduce((sum, usage) => sum + usage.objects, 0);
  const scope = usages.length < buckets.length ? ` in the ${formatCount(usages.length)} that you can list` : '';
  const totals = usages.length === 0 ? '' : ` · ${formatBytes(bytes)} · ${countOf(objects, 'object')}${scope}`;
  return (
    <Page
      title="Buckets"
      description={buckets.length === 0 ? undefined : `${countOf(buckets.length, 'bucket')}${totals}`}
      actions={
        <>
          <OpenByNameButton />
          <CreateBucketButton />
        </>
      }
    >
      <ErrorAlert error={error} title="The buckets could not be listed" />
      {data?.isComplete === false && <IncompleteNote />}
      {(isPending || data !== undefined) && (
        <Section isFlush>
          {isPending && <Loading />}
          {buckets.length > 0 && <BucketTable buckets={buckets} />}
          {data?.buckets.length === 0 && (
            <EmptyState icon={Database} title="No buckets">
              A bucket holds objects. Those that you can list appear here, with their sizes and quotas.
            </EmptyState>
          )}
        </Section>
      )}
    </Page>
  );
}

const compare = <Rank,>(one: Rank, other: Rank): number => Number(one > other) - Number(one < other);

function select(buckets: readonly BucketUsage[], text: string, { column, isDescending }: Order): readonly BucketUsage[] {
  return buckets
    .filter(({ name, namespace }) => name.includes(text) || namespace?.includes(text) === true)
    .map((bucket) => ({ bucket, rank: column.rank(bucket) }))
    .toSorted((one, other) => compare(one.rank, other.rank) * (isDescending ? -1 : 1) || compare(one.bucket.name, other.bucket.name))
    .map(({ bucket }) => bucket);
}

function BucketTable({ buckets }: { readonly buckets: readonly BucketUsage[] }): JSX.Element {
  const [view, setView] = useState({ filter: '', order: { column: NAME, isDescending: false }, page: 1 });
  const { filter, order } = view;
  const text = filter.trim().toLowerCase();
  const [settledText] = useDebouncedValue(text, TYPING_PAUSE_MS);
  const matches = useMemo(() => select(buckets, text, order), [buckets, text, order]);
  const pages = Math.ceil(matches.length / PAGE_ROWS);
  const start = (Math.min(view.page, pages) - 1) * PAGE_ROWS;
  return (
    <>
      <TextInput
        type="search"
        m="sm"
        maw={340}
        aria-label="Filter buckets"
        placeholder="Filter by name or namespace"
        leftSection={<Search size={15} aria-hidden />}
        value={filter}
        onChange={(event) => setView({ order, filter: event.target.value, page: 1 })}
      />
      {matches.length === 0 ? (
        <EmptyState icon={Search} title="No bucket matches the filter" action={<CreateBucketButton name={settledText} />} />
      ) : (
        <Table highlightOnHover aria-label="Buckets">
          <Table.Thead>
            <Table.Tr>
              {[NAME, SIZE, OBJECTS, LIMIT, CREATED].map((column) => (
                <Heading key={column.label} column={column} order={order} onOrder={(next) => setView({ filter, order: next, page: 1 })} />
              ))}
            </Table.Tr>
          </Table.Thead>
          <Table.Tbody>
            {matches.slice(start, start + PAGE_ROWS).map((bucket) => (
              <BucketRow key={bucket.name} bucket={bucket} />
            ))}
          </Table.Tbody>
        </Table>
      )}
      {pages > 1 && (
        <Group justify="space-between" px="md" py="sm">
          <Text size="sm" c="dimmed">
            {formatCount(start + 1)} to {formatCount(Math.min(matches.length, start + PAGE_ROWS))} of {formatCount(matches.length)}
          </Text>
          <Pagination
            size="sm"
            total={pages}
            value={Math.min(view.page, pages)}
            onChange={(page) => setView({ ...view, page })}
            getControlProps={(control) => ({ 'aria-label': `Go to the ${control} page` })}
          />
        </Group>
      )}
    </>
  );
}

function Heading(props: { readonly column: Column; readonly order: Order; readonly onOrder: (order: Order) => void }): JSX.Element {
  const { column, order, onOrder } = props;
  const isActive = order.column === column;
  const direction = order.isDescending ? 'descending' : 'ascending';
  const sort = (): void => onOrder({ column, isDescending: isActive ? !order.isDescending : column !== NAME });
  return (
    <SortHeading {...column.cell} direction={isActive ? direction : 'none'} onSort={sort}>
      {column.label}
    </SortHeading>
  );
}

function BucketRow({ bucket }: { readonly bucket: BucketUsage }): JSX.Element {
  const { name, usage, createdMs } = bucket;
  const detail = usage === null ? 'No permission to list' : usage.cache === null ? hiddenBytesText(usage) : cacheText(usage.cache);
  return (
    <Table.Tr h={54}>
      <Table.Td>
        <Group gap={8}>
          <Anchor component={Link} to={bucketPath(name)} fw={500}>
            <UserText>{name}</UserText>
          </Anchor>
          <BucketBadges bucket={bucket} />
        </Group>
      </Table.Td>
      <Table.Td {...SIZE.cell} miw={104}>
        {usage !== null && formatBytes(totalBytes(usage))}
        <Text size="xs" c="dimmed">
          {detail}
        </Text>
      </Table.Td>
      <Table.Td {...OBJECTS.cell}>{usage !== null && formatCount(usage.objects)}</Table.Td>
      <Table.Td {...LIMIT.cell}>{usage !== null && <LimitBar name={name} usage={usage} />}</Table.Td>
      <Table.Td {...CREATED.cell} c="dimmed">
        {formatTime(createdMs)}
      </Table.Td>
    </Table.Tr>
  );
}

/** Opens a folder directly, or a bucket that the list does not show to this user. */
function OpenByNameButton(): JSX.Element | null {
  if (useConsole().session.identity.kind === 'root') return null;
  return (
    <Button variant="default" onClick={() => openDialog('Open a bucket by name', (close) => <OpenByNameForm close={close} />)}>
      Open a bucket by name
    </Button>
  );
}

function OpenByNameForm({ close }: { readonly close: () => void }): JSX.Element {
  const navigate = useNavigate();
  const [text, setText] = useState('');
  const { bucket: name, folder: prefix, problem } = readLocation(text);
  const open = (event: { preventDefault: () => void }): void => {
    event.preventDefault();
    if (problem !== undefined) return;
    close();
    void navigate(prefix === '' ? bucketPath(name) : `${bucketPath(name)}?${new URLSearchParams({ prefix })}`);
  };
  return (
    <form onSubmit={open}>
      <Stack gap="sm">
        <TextInput
          data-autofocus
          label="Bucket"
          description="Add a folder if your permissions are limited to one."
          placeholder="datasets/team-a/"
          value={text}
          error={text.trim().length > 2 && problem}
          onChange={(event) => setText(event.target.value)}
        />
        <Button type="submit" ml="auto" disabled={problem !== undefined}>
          Open
        </Button>
      </Stack>
    </form>
  );
}
