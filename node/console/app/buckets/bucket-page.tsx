/** One bucket: its header, and the tabs for its objects, its settings and the snippets. */
import { Anchor, Tabs } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { SearchX } from 'lucide-react';
import type { JSX } from 'react';
import { Link, useNavigate } from 'react-router';
import type { BucketUsage } from '../../../cluster-api/contract.ts';
import type { Traits } from '../objects/listing.ts';
import { ObjectBrowser } from '../objects/object-browser.tsx';
import { linkToFolder, usePlace } from '../objects/place.ts';
import { useConsole } from '../session/context.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { countOf, formatBytes } from '../ui/format.ts';
import { Page, Section } from '../ui/page.tsx';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { ConnectTab } from './connect-tab.tsx';
import { CreateBucketButton } from './create-bucket.tsx';
import { LinkSection } from './link-parts.tsx';
import { SettingsTab } from './settings/settings-tab.tsx';
import { bucketPath, bucketQuery, cacheText, REFRESH_MS, totalBytes, type Usage } from './usage.ts';
import { BucketBadges, CacheNote, hiddenBytesText, IncompleteNote, LimitBar } from './usage-parts.tsx';

export type BucketTab = 'objects' | 'settings' | 'connect';

const PARENT = (
  <Anchor component={Link} to="/buckets" size="sm">
    Buckets
  </Anchor>
);

function describe(usage: Usage): string {
  const hidden = hiddenBytesText(usage);
  const size = `${formatBytes(totalBytes(usage))}${hidden === '' ? '' : ` (${hidden})`}`;
  return [size, countOf(usage.objects, 'object'), ...(usage.cache === null ? [] : [cacheText(usage.cache)])].join(' · ');
}

function traitsOf(bucket: BucketUsage): Traits {
  const { versioning = 'Unknown', settings = [], link } = bucket;
  return {
    versioning,
    isCache: bucket.isCache,
    hasObjectLock: settings.includes('object-lock'),
    isReadOnly: link?.mode === 'ReadOnly',
    mirrorsDeletes: link?.mirrorsDeletes === true,
  };
}

function Badges({ bucket }: { readonly bucket: BucketUsage }): JSX.Element {
  const { versioning = 'Off' } = bucket;
  return (
    <>
      {versioning !== 'Off' && <StatusBadge>{versioning === 'Enabled' ? 'Versioned' : 'Versioning suspended'}</StatusBadge>}
      {bucket.settings?.includes('object-lock') && <StatusBadge>Object Lock</StatusBadge>}
      <BucketBadges bucket={bucket} />
    </>
  );
}

export function InvalidBucketPage({ name, rule }: { readonly name: string; readonly rule: string }): JSX.Element {
  return (
    <Page title={name} parent={PARENT}>
      <Section isFlush>
        <EmptyState icon={SearchX} title="This bucket does not exist">
          This is not a bucket name: {rule}.
        </EmptyState>
      </Section>
    </Page>
  );
}

export function BucketPage({ name, tab }: { readonly name: string; readonly tab: BucketTab }): JSX.Element {
  const { api, session } = useConsole();
  const navigate = useNavigate();
  const place = usePlace();
  // Every tab keeps the folder, which may be the only one that the user can list.
  const openTab = (next: string | null): void =>
    void navigate({ pathname: bucketPath(name) + (next === 'objects' ? '' : `/${next}`), ...linkToFolder(place, place.prefix) });
  const { data, error, isFetched } = useQuery({ ...bucketQuery(api, name), refetchInterval: REFRESH_MS });
  // Other users may have access to a bucket that is hidden from them.
  const isMissing = error?.name === 'NoSuchBucket' || (data?.buckets.length === 0 && session.identity.kind === 'root');
  if (isMissing) {
    return (
      <Page title={name} parent={PARENT}>
        <Section isFlush>
          <EmptyState icon={SearchX} title="This bucket does not exist" action={<CreateBucketButton name={name} />} />
        </Section>
      </Page>
    );
  }
  const bucket: BucketUsage = data?.buckets[0] ?? { name, createdMs: 0, isCache: false, usage: null, namespace: null };
  const { usage } = bucket;
  return (
    <Page
      title={name}
      parent={PARENT}
      description={usage === null ? undefined : describe(usage)}
      actions={usage === null ? data?.buckets.length === 0 && <CreateBucketButton name={name} /> : <LimitBar name={name} usage={usage} />}
      badges={<Badges bucket={bucket} />}
    >
      <ErrorAlert error={error} title="The usage could not be read" />
      {data?.isComplete === false && <IncompleteNote />}
      {bucket.isCache && <CacheNote usage={usage} />}
      {bucket.link !== undefined && <LinkSection link={bucket.link} />}
      <Tabs value={tab} activateTabWithKeyboard={false} onChange={openTab}>
        <Tabs.List aria-label="Bucket">
          <Tabs.Tab value="objects">Objects</Tabs.Tab>
          <Tabs.Tab value="settings">Settings</Tabs.Tab>
          <Tabs.Tab value="connect">Connect</Tabs.Tab>
        </Tabs.List>
        <Tabs.Panel value={tab} pt="md">
          {!isFetched && <Loading />}
          {isFetched && tab === 'objects' && <ObjectBrowser bucket={name} traits={traitsOf(bucket)} folders={bucket.folders ?? []} />}
          {isFetched && tab === 'settings' && <SettingsTab bucket={bucket} />}
          {isFetched && tab === 'connect' && <ConnectTab bucket={bucket} folder={place.prefix} />}
        </Tabs.Panel>
      </Tabs>
    </Page>
  );
}
