/** The one form behind every bucket setting. A setting only says how it is read, edited and written. */
import { Text, Title } from '@mantine/core';
import { useQueryClient } from '@tanstack/react-query';
import type { JSX, ReactNode } from 'react';
import type { BucketUsage } from '../../../../cluster-api/contract.ts';
import type { Api } from '../../api/api.ts';
import { type Editor, StoredForm } from '../../forms/stored-form.tsx';
import { useConsole } from '../../session/context.ts';
import { bucketQuery, REFRESH_MS } from '../usage.ts';
import '../buckets.css';

/** The error codes for a setting that a bucket does not have. */
const ABSENT = /^NoSuch(?!Bucket$)|NotFoundError$/;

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
  readonly editor: Editor<NoInfer<Draft>, BucketUsage>;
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

function SettingForm<Draft>({ definition, bucket, isReadOnly }: FormProps & { readonly definition: Definition<Draft> }): JSX.Element {
  const { title, description, absent, read, write, editor, warning } = definition;
  const [{ api }, client, { name }] = [useConsole(), useQueryClient(), bucket];
  const load = async (isFresh: boolean): Promise<Draft> => {
    const { buckets } = await client.fetchQuery({ ...bucketQuery(api, name), staleTime: isFresh ? 0 : REFRESH_MS });
    // Browsers log every 404 as an error, so a setting that is known to be absent is not requested.
    if (absent !== undefined && buckets[0]?.settings?.includes(absent.subresource) === false) return absent.draft;
    try {
      return await read(api, name);
    } catch (error) {
      if (absent === undefined || !(error instanceof Error && ABSENT.test(error.name))) throw error;
      return absent.draft;
    }
  };
  const store = async (draft: Draft): Promise<void> => {
    await write(api, name, draft);
    await client.invalidateQueries({ queryKey: ['buckets'] });
  };
  const conflict = 'Someone else has changed this setting.';
  return (
    <SettingFrame title={title} description={description}>
      <StoredForm
        source={{ title, ownerName: name, queryKey: ['bucket-setting', name, title], load, store, conflict, warning }}
        editor={editor}
        owner={bucket}
        isReadOnly={isReadOnly}
      />
    </SettingFrame>
  );
}
