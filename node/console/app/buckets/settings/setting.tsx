/** The one form behind every bucket setting. A setting only says how it is read, edited and written. */
import { Button, Group, Stack, Text, Title } from '@mantine/core';
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { type JSX, type ReactNode, useState } from 'react';
import type { BucketUsage } from '../../../../cluster-api/contract.ts';
import type { Api } from '../../api/api.ts';
import { useConsole } from '../../session/context.ts';
import { confirmDeletion, notifySuccess } from '../../ui/dialogs.tsx';
import { ErrorAlert, Loading } from '../../ui/states.tsx';
import type { EditorProps } from '../fields.tsx';
import { bucketQuery, REFRESH_MS } from '../usage.ts';

/** The error codes for a setting that a bucket does not have. */
const ABSENT = /^NoSuch(?!Bucket$)|NotFoundError$/;

export type EditorContext<Draft> = EditorProps<Draft> & { readonly bucket: BucketUsage; readonly stored: Draft };

export type Editor<Draft> = {
  readonly render: (context: EditorContext<Draft>) => ReactNode;
  readonly isValid: (draft: Draft) => boolean;
};

type Summary = {
  readonly title: string;
  readonly getAction: string;
  readonly putAction: string;
  /** Undefined: both kinds of bucket have it. */
  readonly onlyFor?: 'durable' | 'cache';
};

type Definition<Draft> = Summary & {
  readonly description: string;
  /** For a setting whose GET fails if it is not configured. */
  readonly absent?: { readonly subresource: string; readonly draft: NoInfer<Draft> };
  readonly read: (api: Api, bucket: string) => Promise<Draft>;
  readonly write: (api: Api, bucket: string, draft: NoInfer<Draft>) => Promise<unknown>;
  readonly editor: Editor<NoInfer<Draft>>;
  /** For a change that deletes something or cannot be undone: what the user must confirm. */
  readonly warning?: (draft: NoInfer<Draft>, stored: NoInfer<Draft>) => string | undefined;
};

type FormProps = { readonly bucket: BucketUsage; readonly isReadOnly: boolean };
export type Setting = Summary & { readonly Form: (props: FormProps) => JSX.Element };

export function defineSetting<Draft>(definition: Definition<Draft>): Setting {
  return { ...definition, Form: (props) => <SettingForm definition={definition} {...props} /> };
}

export function SettingFrame(props: { readonly title: string; readonly description: string; readonly children: ReactNode }): JSX.Element {
  return (
    <section aria-label={props.title} className="bucket-setting">
      <div>
        <Title order={3}>{props.title}</Title>
        <Text size="sm" c="dimmed" mt={2}>
          {props.description}
        </Text>
      </div>
      <div>{props.children}</div>
    </section>
  );
}

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

function SettingForm<Draft>({ definition, bucket, isReadOnly }: FormProps & { readonly definition: Definition<Draft> }): JSX.Element {
  const { title, description, absent, read, write, editor, warning } = definition;
  const [{ api }, client, { name }] = [useConsole(), useQueryClient(), bucket];
  // `base` is the stored value at the first keystroke.
  const [edit, setEdit] = useState<{ readonly base: Draft; readonly draft: Draft }>();

  const load = async (staleTime: number): Promise<{ readonly stored: Draft }> => {
    const settings = await client.fetchQuery({ ...bucketQuery(api, name), staleTime }).then(({ buckets }) => buckets[0]?.settings);
    // Browsers log every 404 as an error, so a setting that is known to be absent is not requested.
    if (absent !== undefined && settings?.includes(absent.subresource) === false) return { stored: absent.draft };
    try {
      return { stored: await read(api, name) };
    } catch (error) {
      if (absent === undefined || !(error instanceof Error && ABSENT.test(error.name))) throw error;
      return { stored: absent.draft };
    }
  };
  const queryKey = ['bucket-setting', name, title];
  const { data, error } = useQuery({ queryKey, queryFn: () => load(REFRESH_MS), gcTime: 0 });
  const save = async ({ base, draft }: NonNullable<typeof edit>): Promise<void> => {
    // A PUT replaces the whole configuration, and S3 has no condition for it.
    const current = await load(0);
    client.setQueryData(queryKey, current);
    if (!isSame(current.stored, base)) throw new Error('Someone else has changed this setting. Discard your changes to see theirs.');
    await write(api, name, draft);
    await client.invalidateQueries({ queryKey: ['buckets'] });
    await Promise.all([client.invalidateQueries({ queryKey }), client.invalidateQueries({ queryKey: ['permissions'] })]);
    setEdit(undefined);
    notifySuccess(`Saved: ${title}`);
  };
  const saving = useMutation({ mutationFn: save });
  const change = (next: typeof edit): void => {
    saving.reset();
    setEdit(next === undefined || isSame(next.base, next.draft) ? undefined : next);
  };
  const submit = (event: { preventDefault: () => void }): void => {
    event.preventDefault();
    if (edit === undefined) return;
    const text = warning?.(edit.draft, edit.base);
    if (text === undefined) saving.mutate(edit);
    else
      confirmDeletion({
        title: `${title}: apply this change?`,
        names: [name],
        description: text,
        confirmLabel: 'Apply',
        run: () => save(edit),
      });
  };

  const base = edit ?? (data === undefined ? undefined : { base: data.stored, draft: data.stored });
  return (
    <SettingFrame title={title} description={description}>
      <form onSubmit={submit}>
        <Stack gap="sm">
          {data === undefined && error === null && <Loading />}
          {base !== undefined &&
            editor.render({
              bucket,
              isReadOnly,
              stored: base.base,
              value: base.draft,
              onChange: (draft) => change({ base: base.base, draft }),
            })}
          <ErrorAlert error={saving.error ?? error} />
          {edit !== undefined && (
            <Group gap="xs">
              <Button type="submit" size="xs" loading={saving.isPending} disabled={!editor.isValid(edit.draft)}>
                Save
              </Button>
              <Button variant="default" size="xs" onClick={() => change(undefined)}>
                Discard
              </Button>
            </Group>
          )}
        </Stack>
      </form>
    </SettingFrame>
  );
}
