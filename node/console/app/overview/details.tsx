/** Everything that is known about one node or one erasure set. */
import { Anchor, Group, Stack, Table, Text } from '@mantine/core';
import { Fragment, type JSX, type ReactNode } from 'react';
import type { DriveStatus, NodeStatus } from '../../../cluster-api/contract.ts';
import { countOf, formatBytes, formatDuration, formatTime } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { DriveBar, driveName, StateBadge, stateName } from './states.tsx';
import { codingOf, type Details, type ErasureSet } from './topology.ts';

const TLS_MODES = { off: 'Off', offered: 'Offered; plain connections are accepted too', required: 'Required' } as const;
const RDMA_STATES = { hardware: 'In hardware', software: 'In software, over TCP or shared memory', off: 'Off' } as const;

function propertiesOf(details: Details): (readonly [string, string])[] {
  const { rdma, certificateExpiresMs: expiresMs } = details;
  const devices = rdma.devices.length === 0 ? '' : ` (${rdma.devices.join(', ')})`;
  return [
    ['Version', details.version],
    ['Uptime', formatDuration(details.uptimeSeconds)],
    ['I/O engine', `${details.ioEngine} on ${countOf(details.cores, 'core')}`],
    ['Throughput', `${formatBytes(details.readBytesPerSecond)}/s read, ${formatBytes(details.writeBytesPerSecond)}/s written`],
    ['RDMA', [`${RDMA_STATES[rdma.state]}${devices}`, rdma.reason, rdma.uses ?? ''].join('\n').trim()],
    ['TLS for S3', TLS_MODES[details.s3Tls]],
    ['TLS for peers', TLS_MODES[details.peerTls]],
    ...(expiresMs === null ? [] : [['Certificate expiry', formatTime(expiresMs)] as const]),
  ];
}

type NodeProps = { readonly node: NodeStatus; readonly sets: readonly ErasureSet[]; readonly onSelectSet: (id: number) => void };

export function NodeDetails({ node, sets, onSelectSet }: NodeProps): JSX.Element {
  const properties = [['Address', node.address] as const, ...(node.details === null ? [] : propertiesOf(node.details))];
  const rows = node.drives.map((drive) => {
    const set = sets.find(({ id }) => id === drive.setId);
    const link = set && (
      <Related name={set.name} onSelect={() => onSelectSet(set.id)}>
        Slot {drive.slot}
        {set.state !== 'Healthy' && `, set ${stateName(set.state).toLowerCase()}`}
      </Related>
    );
    return { key: drive.index, drive, link };
  });
  return (
    <Stack>
      <Group gap="xs">
        <StateBadge state={node.state} />
        <UserText>{node.reason}</UserText>
      </Group>
      <dl className="properties">
        {properties.map(([name, value]) => (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>
              {value.split('\n').map((line) => (
                <div key={line}>
                  <UserText>{line}</UserText>
                </div>
              ))}
            </dd>
          </Fragment>
        ))}
      </dl>
      {node.details === null && (
        <Text c="dimmed" size="sm">
          This node has not reported its version, RDMA and TLS.
        </Text>
      )}
      <DriveTable heading="Erasure set" rows={rows} nodeReason={node.reason} />
    </Stack>
  );
}

export function SetDetails({ set, onSelectNode }: { readonly set: ErasureSet; readonly onSelectNode: (id: number) => void }): JSX.Element {
  const rows = set.slots.map(({ slot, node, drive }) => ({
    key: slot,
    drive,
    link: node && (
      <Related name={node.name} onSelect={() => onSelectNode(node.id)}>
        Slot {slot}
      </Related>
    ),
  }));
  return (
    <Stack>
      <Group gap="xs">
        <StateBadge state={set.state} />
        {codingOf(set)}
      </Group>
      <DriveTable heading="Node" rows={rows} />
    </Stack>
  );
}

function Related(props: { readonly name: string; readonly onSelect: () => void; readonly children: ReactNode }): JSX.Element {
  return (
    <>
      <Anchor component="button" size="sm" c="var(--accent)" ta="left" onClick={props.onSelect}>
        <UserText>{props.name}</UserText>
      </Anchor>
      <div className="caption">{props.children}</div>
    </>
  );
}

type Row = { readonly key: number; readonly drive: DriveStatus | undefined; readonly link: ReactNode };

/** `nodeReason` is shown above the table, so drives do not repeat it. */
type TableProps = { readonly heading: string; readonly rows: readonly Row[]; readonly nodeReason?: string };

function DriveTable({ heading, rows, nodeReason }: TableProps): JSX.Element {
  return (
    <Table aria-label="Drives" horizontalSpacing={6} fz="sm">
      <Table.Thead>
        <Table.Tr>
          <Table.Th>Drive</Table.Th>
          <Table.Th>{heading}</Table.Th>
          <Table.Th visibleFrom="xs">Used</Table.Th>
          <Table.Th>State</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {rows.map(
          ({ key, drive, link }) =>
            drive && (
              <Table.Tr key={key}>
                <Table.Td>
                  <UserText>{driveName(drive)}</UserText>
                  <div className="caption">{drive.reason !== nodeReason && <UserText>{drive.reason}</UserText>}</div>
                </Table.Td>
                <Table.Td w={140}>{link ?? 'None'}</Table.Td>
                <Table.Td w="26%" visibleFrom="xs">
                  <DriveBar drive={drive} />
                  <span className="caption">
                    {drive.capacityBytes === 0 ? 'Unknown' : `${formatBytes(drive.usedBytes)} of ${formatBytes(drive.capacityBytes)}`}
                  </span>
                </Table.Td>
                <Table.Td w={1}>
                  <StateBadge state={drive.state} />
                </Table.Td>
              </Table.Tr>
            ),
        )}
      </Table.Tbody>
    </Table>
  );
}
