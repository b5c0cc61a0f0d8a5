/** The overview: whether the data is safe, how full the cluster is, what it does now, and what needs attention. */
import './overview.css';
import './cluster-picture.css';
import { Button, Code, Group, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { Lock } from 'lucide-react';
import type { JSX } from 'react';
import { Link } from 'react-router';
import { STATUS_ACTION } from '../../../cluster-api/contract.ts';
import { useConsole } from '../session/context.ts';
import { bucketArn, usePermissions } from '../session/permissions.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { Page, Section } from '../ui/page.tsx';
import { EmptyState, ErrorAlert, explainPath, Loading } from '../ui/states.tsx';
import { Busiest } from './busiest.tsx';
import { CapacityCard } from './capacity.tsx';
import { ClusterPicture } from './cluster-picture.tsx';
import { DataPaths } from './data-paths.tsx';
import { useLiveStatus } from './live-status.ts';
import { Activities, Problems } from './problems.tsx';
import { Traffic } from './traffic.tsx';
import { Verdict } from './verdict.tsx';

const FIRST_BUCKET_POLL_MS = 10_000;

export function OverviewPage(): JSX.Element {
  const may = usePermissions({
    view: { action: STATUS_ACTION, resource: '*' },
    createBucket: { action: 's3:CreateBucket', resource: bucketArn('*'), hasWildcards: true },
  });
  if (may.view) return <Overview mayCreateBucket={may.createBucket} />;
  const explanation = (
    <Button component={Link} to={explainPath(STATUS_ACTION, '*')} variant="default">
      Why is this denied?
    </Button>
  );
  return (
    <Page title="Overview">
      <Section>
        {may.isPending ? (
          <Loading />
        ) : (
          <EmptyState icon={Lock} title="You may not see the cluster's status" action={explanation}>
            Ask an administrator for a policy that allows <Code>{STATUS_ACTION}</Code> on the resource <Code>*</Code>.
          </EmptyState>
        )}
      </Section>
    </Page>
  );
}

function Overview({ mayCreateBucket }: { readonly mayCreateBucket: boolean }): JSX.Element {
  const live = useLiveStatus();
  const { status, isStale, error, receivedMs } = live;
  if (status === undefined) {
    return (
      <Page title="Overview">
        {error === null ? <Loading /> : <ErrorAlert error={error} title="The cluster's status is unavailable. The console keeps trying." />}
      </Page>
    );
  }
  const { problems, activities } = status;
  const freshness = isStale ? (
    <StatusBadge tone="warning">Stale since {new Date(receivedMs).toLocaleTimeString()}</StatusBadge>
  ) : (
    <span className="live caption">Live</span>
  );
  return (
    <Page title="Overview" actions={freshness}>
      <div className="overview" data-stale={isStale}>
        <div className="overview-row">
          <Verdict status={status} live={live} />
          <CapacityCard capacity={status.capacity} />
        </div>
        {problems.length + activities.length > 0 && (
          <div className="overview-row">
            {problems.length > 0 && <Problems problems={problems} />}
            {activities.length > 0 && <Activities activities={activities} />}
          </div>
        )}
        {mayCreateBucket && !isStale && status.state === 'Healthy' && <FirstBucket />}
        <Traffic points={status.traffic} />
        {status.load !== undefined && <Busiest load={status.load} />}
        {status.transfers !== undefined && <DataPaths transfers={status.transfers} />}
        <ClusterPicture status={status} isStale={isStale} />
      </div>
    </Page>
  );
}

/** Shows nothing if the cluster has a bucket. Used bytes cannot tell, because an empty drive has metadata. */
function FirstBucket(): JSX.Element | null {
  const { api } = useConsole();
  const { data: isEmpty } = useQuery({
    queryKey: ['has-no-buckets'],
    queryFn: async () => (await api.call('ListBucketUsage', {})).buckets.length === 0,
    refetchInterval: ({ state }) => state.data === true && FIRST_BUCKET_POLL_MS,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  if (isEmpty !== true) return null;
  return (
    <Section>
      <Group justify="space-between">
        <div>
          <Text fw={600}>The cluster is ready for its first bucket</Text>
          <Text c="dimmed" size="sm">
            Create one, then upload files here or connect an S3 client.
          </Text>
        </div>
        <Button component={Link} to="/buckets">
          Create a bucket
        </Button>
      </Group>
    </Section>
  );
}
