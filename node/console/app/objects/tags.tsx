/** The tags of an object or of one of its versions. They need other permissions than its contents, and no SSE-C key. */
import { DeleteObjectTaggingCommand, GetObjectTaggingCommand, PutObjectTaggingCommand, type Tag } from '@aws-sdk/client-s3';
import { Stack, Text } from '@mantine/core';
import { Lock } from 'lucide-react';
import type { JSX } from 'react';
import type { Rows } from '../forms/editors.tsx';
import { type Editor, StoredForm } from '../forms/stored-form.tsx';
import { rowsOfTags, tagsEditor, tagsOfRows } from '../forms/tag-rows.ts';
import { useConsole } from '../session/context.ts';
import { objectArn, usePermissions } from '../session/permissions.ts';
import { openDialog } from '../ui/dialogs.tsx';
import { EmptyState, Loading } from '../ui/states.tsx';
import { type ObjectName, requireStored } from './transfers.ts';

/** With its version, so that tags meant for one version are not saved to its successor. */
type Draft = { readonly rows: Rows<Tag>; readonly versionId: string | undefined };
/** Without `versionId`, the current version. */
type Props = { readonly name: ObjectName; readonly versionId?: string | undefined };

const ROWS = tagsEditor('object');
const EDITOR: Editor<Draft> = {
  isValid: ({ rows }) => ROWS.isValid(rows),
  render: ({ value, stored, onChange, ...context }) =>
    ROWS.render({ ...context, value: value.rows, stored: stored.rows, onChange: (rows) => onChange({ ...value, rows }) }),
};

export function openVersionTags(name: ObjectName, versionId: string): void {
  openDialog(`Tags of version ${versionId}`, () => <ObjectTags name={name} versionId={versionId} />, 'lg');
}

export function ObjectTags({ name, versionId }: Props): JSX.Element {
  const { s3 } = useConsole().api;
  const resource = objectArn(name.bucket, name.key);
  const [noun, context] = versionId === undefined ? ['Object', {}] : ['ObjectVersion', { 's3:VersionId': versionId }];
  const may = usePermissions({
    get: { action: `s3:Get${noun}Tagging`, resource, context },
    put: { action: `s3:Put${noun}Tagging`, resource, context: { ...context, 's3:RequestObjectTag/*': '*' }, hasWildcards: true },
    delete: { action: `s3:Delete${noun}Tagging`, resource, context },
  });
  if (may.isPending) return <Loading />;
  if (!may.get) {
    return (
      <EmptyState icon={Lock} title="You may not read these tags">
        {may.put && 'Saving would replace tags that you cannot see, so the console does not offer it.'}
      </EmptyState>
    );
  }
  const target = { Bucket: name.bucket, Key: name.key, VersionId: versionId };
  const load = async (): Promise<Draft> => {
    const { TagSet, VersionId } = await s3.send(new GetObjectTaggingCommand(target));
    return { rows: rowsOfTags(TagSet), versionId: VersionId };
  };
  const store = ({ rows }: Draft): Promise<unknown> =>
    rows.length === 0 && may.delete
      ? s3.send(requireStored(new DeleteObjectTaggingCommand(target)))
      : s3.send(requireStored(new PutObjectTaggingCommand({ ...target, Tagging: { TagSet: tagsOfRows(rows) } })));
  const conflict = 'Someone else has changed these tags, or replaced the object.';
  return (
    <Stack gap="sm">
      <Text size="sm" c="dimmed">
        {may.put ? 'Policies and lifecycle rules can depend on tags. A change creates no new version.' : 'You may not change these tags.'}
      </Text>
      <StoredForm
        source={{ title: 'Tags', ownerName: name.key, queryKey: ['object', name, versionId, 'tags'], load, store, conflict }}
        editor={EDITOR}
        owner={name}
        isReadOnly={!may.put}
      />
    </Stack>
  );
}
