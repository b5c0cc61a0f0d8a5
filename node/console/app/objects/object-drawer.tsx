/** One object: its preview, details, tags and versions, and what the user may do with it. */
import { HeadObjectCommand, type HeadObjectCommandOutput } from '@aws-sdk/client-s3';
import { Button, Drawer, Group, Stack, Tabs, Text } from '@mantine/core';
import { useModals } from '@mantine/modals';
import { useQuery } from '@tanstack/react-query';
import { Download, FileX, Link2, Lock, Trash2 } from 'lucide-react';
import type { JSX } from 'react';
import { useNavigate } from 'react-router';
import { useConsole } from '../session/context.ts';
import { bucketArn, objectArn, usePermissions } from '../session/permissions.ts';
import { CopyUriIcon } from '../ui/copy.tsx';
import { countOf, formatBytes, formatTime } from '../ui/format.ts';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { UserText } from '../ui/user-text.tsx';
import { useDeletion } from './deletion.tsx';
import { Facts } from './facts.tsx';
import { baseNameOf } from './keys.ts';
import type { Traits } from './listing.ts';
import { linkTo, type Place } from './place.ts';
import { Preview } from './preview.tsx';
import { openShareDialog } from './share.tsx';
import { ObjectTags } from './tags.tsx';
import { download, type ObjectName } from './transfers.ts';
import { useVersions, Versions } from './versions.tsx';

const ENCRYPTION_NAMES: Readonly<Record<string, string>> = { AES256: 'SSE-S3', 'aws:kms': 'SSE-KMS' };

export function ObjectDrawer({
  bucket,
  traits,
  place,
}: {
  readonly bucket: string;
  readonly traits: Traits;
  readonly place: Place;
}): JSX.Element {
  const navigate = useNavigate();
  const hasDialog = useModals().modals.length > 0;
  const { key } = place;
  const close = (): void => void navigate(linkTo({ ...place, key: '' }));
  return (
    <Drawer
      opened={key !== ''}
      onClose={close}
      closeOnEscape={!hasDialog}
      size={680}
      title={<UserText isTruncated>{baseNameOf(key)}</UserText>}
    >
      {key !== '' && <ObjectPanel key={key} name={{ bucket, key }} traits={traits} close={close} />}
    </Drawer>
  );
}

type PanelProps = { readonly name: ObjectName; readonly traits: Traits; readonly close: () => void };

function ObjectPanel({ name, traits, close }: PanelProps): JSX.Element {
  const { versioning, isCache } = traits;
  const { api } = useConsole();
  const { bucket, key } = name;
  const resource = objectArn(bucket, key);
  const may = usePermissions({
    get: { action: 's3:GetObject', resource },
    getVersionTags: { action: 's3:GetObjectVersionTagging', resource },
    getVersion: { action: 's3:GetObjectVersion', resource },
    put: { action: 's3:PutObject', resource },
    delete: { action: 's3:DeleteObject', resource },
    deleteVersion: { action: 's3:DeleteObjectVersion', resource },
    listVersions: { action: 's3:ListBucketVersions', resource: bucketArn(bucket), context: { 's3:prefix': key } },
  });
  const hasVersions = versioning !== 'Off' && may.listVersions;
  const versions = useVersions(name, hasVersions);
  const latest = versions.data?.pages[0]?.entries[0];
  const isPending = may.isPending || versions.isLoading;
  // The versions tell that an object is deleted, without a request that fails.
  const isDeleted = versions.isSuccess && latest?.kind !== 'object';
  const head = useQuery({
    // While versioning is suspended, a new version has the same ID as the one that it replaces.
    queryKey: ['object', name, latest],
    enabled: may.get && !isPending && !isDeleted,
    gcTime: 0,
    queryFn: () => api.s3.send(new HeadObjectCommand({ Bucket: bucket, Key: key, ChecksumMode: 'ENABLED' })),
  });
  const deletion = useDeletion({ bucket, traits, hasVersions: false, mayRestore: may.listVersions && may.deleteVersion }, close);
  const isMissing = statusOf(head.error) === 404;
  // A link would fail in the same way.
  const mayDownload = may.get && ![400, 403].includes(statusOf(head.error) ?? 0);
  if (isPending) return <Loading />;
  const deleted = <EmptyState icon={FileX} title={latest === undefined ? 'This object does not exist' : 'This object is deleted'} />;
  const whenRead = (content: (object: HeadObjectCommandOutput) => JSX.Element): JSX.Element => {
    if (isDeleted) return deleted;
    if (!may.get) return <EmptyState icon={Lock} title="You may not read this object" />;
    if (head.isError) return <ErrorAlert error={describeFailedHead(head.error, isCache)} />;
    return head.data === undefined ? <Loading /> : content(head.data);
  };
  const uri = `s3://${bucket}/${key}`;
  return (
    <Stack gap="sm">
      <div className="code-block">
        <Text component="div" inherit flex={1} miw={0} my={5}>
          <UserText>{uri}</UserText>
        </Text>
        <CopyUriIcon uri={uri} label="S3 URI" />
      </div>
      {!isDeleted && !isMissing && (
        <Group gap="xs">
          {mayDownload && (
            <Button leftSection={<Download size={15} aria-hidden />} onClick={() => download(api, name)}>
              Download
            </Button>
          )}
          {mayDownload && (
            <Button variant="default" leftSection={<Link2 size={15} aria-hidden />} onClick={() => openShareDialog(name, isCache)}>
              Share
            </Button>
          )}
          {may.delete && !traits.isReadOnly && (
            <Button
              variant="default"
              ml="auto"
              disabled={head.isLoading}
              leftSection={<Trash2 size={15} aria-hidden />}
              onClick={() => deletion.mutate([{ kind: 'object', key, isLatest: true, sizeBytes: head.data?.ContentLength }])}
            >
              Delete
            </Button>
          )}
        </Group>
      )}
      <Tabs defaultValue={isDeleted ? 'versions' : 'preview'} keepMounted={false}>
        <Tabs.List mb="md">
          <Tabs.Tab value="preview">Preview</Tabs.Tab>
          <Tabs.Tab value="details">Details</Tabs.Tab>
          <Tabs.Tab value="tags">Tags</Tabs.Tab>
          {hasVersions && <Tabs.Tab value="versions">Versions</Tabs.Tab>}
        </Tabs.List>
        <Tabs.Panel value="preview">
          {whenRead((object) => (
            <Preview name={name} head={object} />
          ))}
        </Tabs.Panel>
        <Tabs.Panel value="details">
          {whenRead((object) => (
            <Details head={object} />
          ))}
        </Tabs.Panel>
        <Tabs.Panel value="tags">{isDeleted ? deleted : <ObjectTags name={name} />}</Tabs.Panel>
        {hasVersions && (
          <Tabs.Panel value="versions">
            <Versions name={name} versioning={versioning} versions={versions} may={may} />
          </Tabs.Panel>
        )}
      </Tabs>
    </Stack>
  );
}

function statusOf(error: (Error & { readonly $metadata?: { readonly httpStatusCode?: number } }) | null): number | undefined {
  return error?.$metadata?.httpStatusCode;
}

/** The response to a HEAD request has no body, and so no message. */
function describeFailedHead(error: Error, isCache: boolean): string {
  const status = statusOf(error);
  if (status === 400) return 'The object cannot be read. It may be encrypted with a customer-provided key (SSE-C).';
  if (status === 403) return 'You may not read this object, or it does not exist.';
  if (status === 404) return isCache ? 'This object is not in the cache. It may have been evicted.' : 'This object does not exist.';
  return status === undefined ? error.message : `The request failed with status ${status}.`;
}

function Details({ head }: { readonly head: HeadObjectCommandOutput }): JSX.Element {
  const { ContentLength: size = 0, ServerSideEncryption: encryption, ObjectLockRetainUntilDate: retainUntil } = head;
  return (
    <Stack gap="lg">
      <Facts
        facts={[
          ['Size', size < 1024 ? countOf(size, 'byte') : `${formatBytes(size)} (${countOf(size, 'byte')})`],
          ['Type', head.ContentType],
          ['Encoding', head.ContentEncoding],
          ['Modified', head.LastModified && formatTime(head.LastModified)],
          ['ETag', head.ETag?.replaceAll('"', '')],
          ['CRC32', head.ChecksumCRC32],
          ['CRC32C', head.ChecksumCRC32C],
          ['CRC64NVME', head.ChecksumCRC64NVME],
          ['SHA-256', head.ChecksumSHA256],
          ['Version ID', head.VersionId],
          ['Encryption', encryption === undefined ? 'None' : (ENCRYPTION_NAMES[encryption] ?? encryption)],
          ['KMS key', head.SSEKMSKeyId],
          ['Retention', retainUntil && `${head.ObjectLockMode} until ${formatTime(retainUntil)}`],
          ['Legal hold', head.ObjectLockLegalHoldStatus],
          ['Cache control', head.CacheControl],
        ]}
      />
      <Facts title="Metadata" facts={Object.entries(head.Metadata ?? {})} />
    </Stack>
  );
}
