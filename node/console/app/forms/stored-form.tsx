/** A form for a document that S3 replaces as a whole. It does not save over someone else's change. */
import { Button, Group, Stack } from '@mantine/core';
import { type QueryKey, useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import { type JSX, type ReactNode, useState } from 'react';
import { confirmDeletion, notifySuccess } from '../ui/dialogs.tsx';
import { ErrorAlert, Loading } from '../ui/states.tsx';
import type { EditorProps } from './fields.tsx';

/** `owner`: the bucket or object that has the document. */
export type EditorContext<Draft, Owner> = EditorProps<Draft> & { readonly owner: Owner; readonly stored: Draft };

export type Editor<Draft, Owner = unknown> = {
  readonly render: (context: EditorContext<Draft, Owner>) => ReactNode;
  readonly isValid: (draft: Draft) => boolean;
};

type Source<Draft> = {
  readonly title: string;
  readonly ownerName: string;
  readonly queryKey: QueryKey;
  /** With `isFresh`, it must not use a cached response. */
  readonly load: (isFresh: boolean) => Promise<Draft>;
  readonly store: (draft: Draft) => Promise<unknown>;
  /** What the user is told if the document changed while they edited it. */
  readonly conflict: string;
  /** For a change that deletes something or cannot be undone: what the user must confirm. */
  readonly warning?: ((draft: Draft, stored: Draft) => string | undefined) | undefined;
};

type Props<Draft, Owner> = {
  readonly source: Source<Draft>;
  readonly editor: Editor<Draft, Owner>;
  readonly owner: Owner;
  readonly isReadOnly: boolean;
};

const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

export function StoredForm<Draft, Owner>({ source, editor, owner, isReadOnly }: Props<Draft, Owner>): JSX.Element {
  const { title, ownerName, queryKey, load, store, conflict, warning } = source;
  const client = useQueryClient();
  // `base` is the stored value at the first keystroke.
  const [edit, setEdit] = useState<{ readonly base: Draft; readonly draft: Draft }>();
  const { data, error } = useQuery({ queryKey, queryFn: async () => ({ stored: await load(false) }), gcTime: 0 });
  const save = async ({ base, draft }: NonNullable<typeof edit>): Promise<void> => {
    // A PUT replaces the whole document, and S3 has no condition for it.
    const stored = await load(true);
    client.setQueryData(queryKey, { stored });
    if (!isSame(stored, base)) throw new Error(`${conflict} Discard your changes to see theirs.`);
    await store(draft);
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
        names: [ownerName],
        description: text,
        confirmLabel: 'Apply',
        run: () => save(edit),
      });
  };

  const base = edit ?? (data === undefined ? undefined : { base: data.stored, draft: data.stored });
  return (
    <form onSubmit={submit}>
      <Stack gap="sm">
        {data === undefined && error === null && <Loading />}
        {base !== undefined &&
          editor.render({
            owner,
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
  );
}
