/** How the list and a bucket's page show usage. */
import { Alert, Progress, Stack, Text } from '@mantine/core';
import { TriangleAlert, Zap } from 'lucide-react';
import type { JSX } from 'react';
import type { BucketUsage } from '../../../cluster-api/contract.ts';
import { KubernetesBadge, StatusBadge } from '../ui/badges.tsx';
import { countOf, formatBytes, formatPercent } from '../ui/format.ts';
import { LinkBadges } from './link-parts.tsx';
import { tightestLimit, type Usage } from './usage.ts';

const NEARLY_FULL_RATIO = 0.9;

export function BucketBadges({ bucket }: { readonly bucket: BucketUsage }): JSX.Element {
  const { usage, namespace, link } = bucket;
  const isFull = usage?.cache === null && (tightestLimit(usage)?.ratio ?? 0) >= 1;
  return (
    <>
      {bucket.isCache && (
        <StatusBadge>
          <Zap size={12} aria-hidden /> Cache
        </StatusBadge>
      )}
      {link !== undefined && <LinkBadges link={link} />}
      {isFull && <StatusBadge tone="critical">Quota reached</StatusBadge>}
      {namespace !== null && <KubernetesBadge kind="OpenLakeBucket" namespace={namespace} />}
    </>
  );
}

/** The parts of a bucket's size that a listing does not show. Empty if there are none. */
export function hiddenBytesText({ noncurrentVersionBytes, uploadBytes }: Usage): string {
  const parts = [
    ...(noncurrentVersionBytes > 0 ? [`${formatBytes(noncurrentVersionBytes)} in noncurrent versions`] : []),
    ...(uploadBytes > 0 ? [`${formatBytes(uploadBytes)} in incomplete uploads`] : []),
  ];
  return parts.join(', ');
}

export function CacheNote({ usage }: Pick<BucketUsage, 'usage'>): JSX.Element {
  const unavailableDrives = usage?.cache?.unavailableDrives ?? 0;
  const isPartial = unavailableDrives > 0;
  return (
    <Alert color={isPartial ? 'yellow' : 'gray'} role="note" p="sm" icon={<Zap size={18} aria-hidden />}>
      This is a cache bucket: any object can disappear at any time. Store nothing in it that you cannot recreate.
      {isPartial && ` The objects on ${countOf(unavailableDrives, 'unavailable drive')} miss, and are neither listed nor counted.`}
    </Alert>
  );
}

export function LimitBar({ name, usage }: { readonly name: string; readonly usage: Usage }): JSX.Element | null {
  const limit = tightestLimit(usage);
  if (limit === undefined) return null;
  const { unit, max, ratio } = limit;
  // A full cache is the normal state.
  const color = usage.cache !== null || ratio < NEARLY_FULL_RATIO ? 'accent' : ratio < 1 ? 'warning' : 'critical';
  const label = `${usage.cache === null ? 'Quota' : 'Cache size'} of ${name}`;
  return (
    <Stack gap={4} w={180}>
      <Text size="xs" c="dimmed">
        {formatPercent(ratio)} of {unit === 'bytes' ? formatBytes(max) : countOf(max, 'object')}
      </Text>
      <Progress size={5} value={Math.min(100, ratio * 100)} color={`var(--${color})`} bg="var(--border)" aria-label={label} />
    </Stack>
  );
}

export function IncompleteNote(): JSX.Element {
  return (
    <Alert color="yellow" role="status" icon={<TriangleAlert size={18} aria-hidden />}>
      Some erasure sets did not report their usage. Sizes and object counts may be too low, and links may be missing.
    </Alert>
  );
}
