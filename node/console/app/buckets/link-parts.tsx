/** How the list and a bucket's page show its link to a remote. */
import { Stack, Table, Text } from '@mantine/core';
import { Cloud } from 'lucide-react';
import type { JSX } from 'react';
import { type BucketLink, type LinkKeyFault, type LinkState, MAX_LAG_SECONDS } from '../../../cluster-api/contract.ts';
import { StatusBadge, type Tone } from '../ui/badges.tsx';
import { countOf, formatBytes, formatCount, formatDuration, formatExactTime, formatPercent } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { UserText } from '../ui/user-text.tsx';

type Props = { readonly link: BucketLink };
type Fact = readonly [label: string, figure: string, caption: string];

const TONES: Readonly<Record<LinkState, Tone>> = {
  Synced: 'good',
  Syncing: 'busy',
  Importing: 'busy',
  Unlinking: 'busy',
  Unavailable: 'warning',
  Degraded: 'warning',
  Diverged: 'critical',
  Stuck: 'critical',
  Denied: 'critical',
  Suspended: 'critical',
};

export function LinkBadges({ link: { mode, state, lagSeconds } }: Props): JSX.Element {
  const tone = TONES[state];
  return (
    <>
      <StatusBadge>
        <Cloud size={12} aria-hidden /> {mode}
      </StatusBadge>
      <StatusBadge tone={lagSeconds > MAX_LAG_SECONDS && tone !== 'critical' ? 'warning' : tone}>
        {lagSeconds < 1 ? state : `${state} · ${formatDuration(lagSeconds)} behind`}
      </StatusBadge>
    </>
  );
}

function uploadFacts({ pendingObjects, pendingDeletes, pendingBytes, syncedThroughMs }: BucketLink): readonly Fact[] {
  const pending = `${countOf(pendingObjects, 'object')}${pendingDeletes === 0 ? '' : ` and ${countOf(pendingDeletes, 'delete')}`}`;
  return [
    ['Pending', formatBytes(pendingBytes), pending],
    syncedThroughMs === 0
      ? ['Recovery point', 'None yet', 'the first uploads are not complete']
      : ['Recovery point', formatExactTime(new Date(syncedThroughMs)), 'all earlier writes are at the remote'],
  ];
}

function verificationFacts({ mode, verifiedMs, differenceCount }: BucketLink): readonly Fact[] {
  if (verifiedMs === 0 && mode === 'ReadOnly') return [];
  if (verifiedMs === 0) return [['Last verified', 'Not yet', 'the first comparison is not complete']];
  return [
    [
      'Last verified',
      formatExactTime(new Date(verifiedMs)),
      differenceCount === 0 ? 'no differences' : countOf(differenceCount, 'difference'),
    ],
  ];
}

function fetchFacts({
  isImported,
  remoteObjects,
  remoteBytes,
  reads: { hits, misses } = { hits: 0, misses: 0 },
}: BucketLink): readonly Fact[] {
  const gets = hits + misses;
  return [
    ['At the remote', formatBytes(remoteBytes), `${countOf(remoteObjects, 'object')} ${isImported ? 'at the last import' : 'so far'}`],
    ['Hits', gets === 0 ? 'No reads counted' : formatPercent(hits / gets), `${formatCount(hits)} of ${countOf(gets, 'GET')}`],
  ];
}

/** A reason may quote a key of 1,024 bytes. */
const shortened = (reason: string): string => reason.replace(/^(.{120}).{60,}(.{120})$/su, '$1…$2');

type KeysProps = { readonly kind: string; readonly total: number | undefined; readonly keys: readonly LinkKeyFault[] | undefined };

function FaultyKeys({ kind, total = 0, keys = [] }: KeysProps): JSX.Element | null {
  if (keys.length === 0) return null;
  const share = total > keys.length ? ` (${keys.length} of ${formatCount(total)})` : '';
  return (
    <Table layout="fixed" aria-label={`${kind} keys`}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th pl={0}>{`${kind} key${share}`}</Table.Th>
          <Table.Th>Reason</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {keys.map(({ key, reason }) => (
          <Table.Tr key={key}>
            <Table.Td pl={0}>
              <UserText isTruncated>{key}</UserText>
            </Table.Td>
            <Table.Td>
              <UserText>{shortened(reason)}</UserText>
            </Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}

export function LinkSection({ link }: Props): JSX.Element {
  const { remote, bucket, prefix, mode, reason } = link;
  const facts = [
    ...(mode === 'ReadOnly' ? [] : uploadFacts(link)),
    ...(mode === 'Backup' ? [] : fetchFacts(link)),
    ...verificationFacts(link),
  ];
  return (
    <Section title="Remote" description={<UserText>{`${remote}/${bucket}/${prefix}`}</UserText>}>
      <Stack gap="sm">
        {reason !== '' && !(link.state === 'Stuck' && link.stuckKeys.length > 0) && (
          <Text role="status" c={`var(--${TONES[link.state]}-text)`}>
            <UserText>{reason}</UserText>
          </Text>
        )}
        <dl className="link-facts">
          {facts.map(([label, figure, caption]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{figure}</dd>
              <dd>{caption}</dd>
            </div>
          ))}
        </dl>
        <FaultyKeys kind="Stuck" total={link.stuckCount} keys={link.stuckKeys} />
        <FaultyKeys kind="Different" total={link.differenceCount} keys={link.differentKeys} />
        <FaultyKeys kind="Unreadable" total={link.unreadableCount} keys={link.unreadableKeys} />
      </Stack>
    </Section>
  );
}
