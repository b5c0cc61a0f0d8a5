/** The users and buckets that cause the most load now, with their refusals and rate limits. */
import './busiest.css';
import { Anchor, Code, Table } from '@mantine/core';
import { Ship } from 'lucide-react';
import { type JSX, type ReactNode, useState } from 'react';
import { Link } from 'react-router';
import { LIST_ACTIONS } from '../../../cluster-api/contract.ts';
import {
  describeLoadPeriod,
  formatRate,
  type LoadRates,
  type LoadSummary,
  limitOf,
  principalLabel,
  resourceLabel,
  type UserLoad,
} from '../../../text/load-summary.ts';
import { pathOf } from '../access/iam.ts';
import { formatBytes } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { SortHeading } from '../ui/sort-heading.tsx';
import { UserText } from '../ui/user-text.tsx';

type Column = {
  readonly title: string;
  readonly field: 'requestsPerSecond' | 'readBytesPerSecond' | 'writeBytesPerSecond' | 'refusalsPerSecond';
  readonly format: (value: number) => string;
  readonly color: string;
  /** The fields that fill a bar. Columns with the same unit have the same scale. */
  readonly scale: readonly Column['field'][];
};
type Row = { readonly key: string; readonly name: ReactNode; readonly rates: LoadRates };

const REQUESTS = { format: formatRate, scale: ['requestsPerSecond'] } as const;
const BYTES = { format: formatBytes, scale: ['readBytesPerSecond', 'writeBytesPerSecond'] } as const;
const COLUMNS: readonly Column[] = [
  { title: 'Requests', field: 'requestsPerSecond', color: 'var(--accent)', ...REQUESTS },
  { title: 'Read', field: 'readBytesPerSecond', color: 'var(--accent)', ...BYTES },
  { title: 'Write', field: 'writeBytesPerSecond', color: 'var(--accent-second)', ...BYTES },
  { title: 'Refusals', field: 'refusalsPerSecond', color: 'var(--warning)', ...REQUESTS },
];

/** Nothing for an idle cluster. */
export function Busiest({ load }: { readonly load: LoadSummary }): JSX.Element | null {
  const [order, setOrder] = useState<Column['field']>('requestsPerSecond');
  if (load.users.length + load.buckets.length === 0) return null;
  const users = load.users.map((user) => ({ key: principalLabel(user), name: <UserName user={user} />, rates: user }));
  const buckets = load.buckets.map((bucket) => ({
    key: bucket.name,
    name: <NameLink to={`/buckets/${encodeURIComponent(bucket.name)}`}>{bucket.name}</NameLink>,
    rates: bucket,
  }));
  return (
    <Section title="Busiest users and buckets" actions={<span className="caption">In the {describeLoadPeriod(load)}</span>} isFlush>
      <div className="busiest">
        {users.length > 0 && <LoadTable noun="User" rows={users} order={order} onOrder={setOrder} />}
        {buckets.length > 0 && <LoadTable noun="Bucket" rows={buckets} order={order} onOrder={setOrder} />}
      </div>
      {load.hasHiddenUsers === true && (
        <p className="caption busiest-note">
          Users are shown with the permission <Code>{LIST_ACTIONS.user}</Code>, and roles with <Code>{LIST_ACTIONS.role}</Code>.
        </p>
      )}
    </Section>
  );
}

type TableProps = {
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly order: Column['field'];
  readonly onOrder: (field: Column['field']) => void;
};

function LoadTable({ noun, rows, order, onOrder }: TableProps): JSX.Element {
  const peakOf = ({ scale }: Column): number => Math.max(...rows.flatMap(({ rates }) => scale.map((field) => rates[field])));
  return (
    <Table aria-label={`${noun}s`} layout="fixed" verticalSpacing={6}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th className="busiest-name">{noun}</Table.Th>
          {COLUMNS.map(({ title, field }) => (
            <SortHeading key={field} direction={field === order ? 'descending' : 'none'} onSort={() => onOrder(field)}>
              {title}
            </SortHeading>
          ))}
          <Table.Th className="busiest-limit">Rate limit</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {rows
          .toSorted((left, right) => right.rates[order] - left.rates[order])
          .map(({ key, name, rates }) => (
            <Table.Tr key={key}>
              <Table.Td>{name}</Table.Td>
              {COLUMNS.map((column) => (
                <RateCell key={column.field} column={column} rates={rates} peak={peakOf(column)} />
              ))}
              <Table.Td>{limitOf(rates) || <span className="caption">None</span>}</Table.Td>
            </Table.Tr>
          ))}
      </Table.Tbody>
    </Table>
  );
}

function RateCell({ column, rates, peak }: { readonly column: Column; readonly rates: LoadRates; readonly peak: number }): JSX.Element {
  const value = rates[column.field];
  if (value === 0) return <Table.Td className="caption">–</Table.Td>;
  return (
    <Table.Td title={rates.isEstimate === true ? 'Estimated from a sample of the nodes' : undefined}>
      {rates.isEstimate === true && '~'}
      {column.format(value)}/s
      <div className="busiest-bar" aria-hidden>
        <span style={{ width: `${(100 * value) / peak}%`, background: column.color }} />
      </div>
    </Table.Td>
  );
}

function UserName({ user }: { readonly user: UserLoad }): JSX.Element {
  const { kind, name, resource } = user;
  if (kind === 'root' || kind === 'anonymous') return <>{kind === 'root' ? 'Root user' : 'Anonymous requests'}</>;
  return (
    <>
      <NameLink to={pathOf({ kind, name, arn: '' })}>{principalLabel(user)}</NameLink>
      {resource !== undefined && (
        <span className="caption busiest-resource">
          <Ship size={12} aria-hidden />
          <UserText isTruncated>{`OpenLakeUser ${resourceLabel(resource)}`}</UserText>
        </span>
      )}
    </>
  );
}

function NameLink({ to, children }: { readonly to: string; readonly children: string }): JSX.Element {
  return (
    <Anchor component={Link} to={to} fz="inherit" fw={500}>
      <UserText isTruncated>{children}</UserText>
    </Anchor>
  );
}
