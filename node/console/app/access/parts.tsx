/** The dialogs and tables that the access pages share. */
import { Anchor, Button, Group, Pagination, Stack, Table, Text, TextInput } from '@mantine/core';
import { modals, useModals } from '@mantine/modals';
import { Search } from 'lucide-react';
import { type JSX, type ReactNode, useState } from 'react';
import { Link } from 'react-router';
import { formatCount, formatTime } from '../ui/format.ts';
import { ErrorAlert, Loading } from '../ui/states.tsx';
import { UserText } from '../ui/user-text.tsx';
import { type Entity, type Listing, pathOf, useChange } from './iam.ts';

const PAGE_ROWS = 50;
const SEARCH_FROM_ROWS = 10;
export const SMALL_BUTTON = { variant: 'default', size: 'compact-sm' } as const;

export const timeOf = (text: string): string => (text === '' ? '' : formatTime(new Date(text)));

type FormProps = {
  readonly label: string;
  readonly isReady: boolean;
  readonly run: () => Promise<unknown>;
  readonly close: () => void;
  /** Default: `close`. */
  readonly onDone?: () => void;
  readonly children: ReactNode;
};

export function DialogForm({ label, isReady, run, close, onDone = close, children }: FormProps): JSX.Element {
  const change = useChange(run, onDone);
  const modalId = useModals().modals.at(-1)?.id ?? '';
  // Closing the dialog would not stop the change, and would lose its error or the new secret key.
  const setClosable = (is: boolean): void => modals.updateModal({ modalId, closeOnEscape: is, withCloseButton: is });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (!isReady || change.isPending) return;
        setClosable(false);
        change.mutate(undefined, { onError: () => setClosable(true) });
      }}
    >
      <Stack gap="sm">
        {children}
        <ErrorAlert error={change.error} />
        <Group justify="flex-end" gap="xs">
          <Button variant="default" disabled={change.isPending} onClick={close}>
            Cancel
          </Button>
          <Button type="submit" disabled={!isReady} loading={change.isPending}>
            {label}
          </Button>
        </Group>
      </Stack>
    </form>
  );
}

export const isName = (name: string): boolean => /^[\w+=,.@-]+$/.test(name);

export function NameInput({
  value,
  onChange,
  error,
}: {
  readonly value: string;
  readonly onChange: (name: string) => void;
  readonly error?: string | false;
}): JSX.Element {
  const problem = value !== '' && !isName(value) && 'Use only letters, digits and + = , . @ _ -';
  return (
    <TextInput
      label="Name"
      data-autofocus
      autoComplete="off"
      value={value}
      error={problem || error}
      onChange={(event) => onChange(event.target.value.trim())}
    />
  );
}

export function Note({ children }: { readonly children: ReactNode }): JSX.Element {
  return (
    <Text c="dimmed" size="sm" p="md">
      {children}
    </Text>
  );
}

/** Shows `children` once there is something to list. */
export function Listed({
  listing,
  empty,
  children,
}: {
  readonly listing: Listing;
  readonly empty: ReactNode;
  readonly children: ReactNode;
}): JSX.Element {
  if (listing.isPending) return <Loading />;
  if (!listing.isAllowed) return <Note>Your policies do not allow you to list these.</Note>;
  if (listing.error !== null) return <ErrorAlert error={listing.error} />;
  if (listing.items.length > 0) return <>{children}</>;
  return typeof empty === 'string' ? <Note>{empty}</Note> : <>{empty}</>;
}

export function Row({ children, actions }: { readonly children: ReactNode; readonly actions?: ReactNode }): JSX.Element {
  return (
    <Table.Tr>
      <Table.Td>
        <Group justify="space-between" gap="xs" mih={26}>
          <Group gap="xs" miw={0}>
            {children}
          </Group>
          <Group gap="xs">{actions}</Group>
        </Group>
      </Table.Td>
    </Table.Tr>
  );
}

/** `name` is what the button acts on, for screen readers. */
export function rowButton(verb: string, name: string, run: (name: string) => void): JSX.Element {
  return (
    <Button {...SMALL_BUTTON} aria-label={`${verb} ${name}`} onClick={() => run(name)}>
      {verb}
    </Button>
  );
}

export function Rows({ children }: { readonly children: ReactNode }): JSX.Element {
  return (
    <Table>
      <Table.Tbody>{children}</Table.Tbody>
    </Table>
  );
}

type TableProps = {
  readonly entities: readonly Entity[];
  /** What is listed, in the plural. */
  readonly noun: string;
  readonly isAlwaysSearchable?: boolean;
  readonly badge?: (entity: Entity) => ReactNode;
  readonly aside?: (entity: Entity) => ReactNode;
};

/** Searches all entities, and renders one page of them. */
export function EntityTable({ entities, noun, isAlwaysSearchable = false, badge, aside }: TableProps): JSX.Element {
  const [search, setSearch] = useState('');
  const [wantedPage, setPage] = useState(1);
  const found = entities.filter(({ name }) => name.toLowerCase().includes(search.trim().toLowerCase()));
  const pages = Math.ceil(found.length / PAGE_ROWS);
  const page = Math.max(1, Math.min(wantedPage, pages));
  const onSearch = (text: string): void => {
    setSearch(text);
    setPage(1);
  };
  return (
    <>
      {(isAlwaysSearchable || search !== '' || entities.length > SEARCH_FROM_ROWS) && (
        <Group justify="space-between" px="md" py="sm" wrap="nowrap">
          <TextInput
            type="search"
            flex={1}
            maw={320}
            aria-label={`Search ${noun}`}
            placeholder={`Search ${noun}`}
            leftSection={<Search size={15} aria-hidden />}
            value={search}
            onChange={(event) => onSearch(event.target.value)}
          />
          <Text c="dimmed" size="sm" role="status">
            {formatCount(found.length)} of {formatCount(entities.length)}
          </Text>
        </Group>
      )}
      {found.length === 0 && <Note>No name contains this text.</Note>}
      <Rows>
        {found.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS).map((entity) => (
          <Row key={entity.kind + pathOf(entity)} actions={aside?.(entity)}>
            <Anchor component={Link} to={pathOf(entity)} size="sm" fw={500}>
              <UserText>{entity.name}</UserText>
            </Anchor>
            {badge?.(entity)}
          </Row>
        ))}
      </Rows>
      {pages > 1 && (
        <Pagination
          p="sm"
          size="sm"
          total={pages}
          value={page}
          onChange={setPage}
          getControlProps={(control) => ({ 'aria-label': `${control} page` })}
        />
      )}
    </>
  );
}
