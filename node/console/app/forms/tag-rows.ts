/** The tags of a bucket or an object, as rows of a form. */
import type { Tag } from '@aws-sdk/client-s3';
import { MAX_TAGS, whyNotTagKey, whyNotTagValue } from '../../../names/tags.ts';
import { spaceProblem } from '../ui/typed-paths.ts';
import { type Rows, rowsEditor, rowsOf } from './editors.tsx';
import type { Editor } from './stored-form.tsx';

const problemBy = (whyNot: (text: string) => string | undefined) => (text: string) =>
  spaceProblem(text) ?? whyNot(text)?.replace(/^./, (first) => first.toUpperCase());

export function tagsEditor(owner: keyof typeof MAX_TAGS): Editor<Rows<Tag>> {
  return rowsEditor({
    noun: 'tag',
    maxRows: MAX_TAGS[owner],
    uniqueField: 'key',
    fields: [
      { name: 'key', label: 'Key', isRequired: true, isLiteral: true, problem: problemBy(whyNotTagKey) },
      { name: 'value', label: 'Value', isLiteral: true, problem: problemBy(whyNotTagValue) },
    ],
  });
}

export function rowsOfTags(tags: readonly Tag[] | undefined): Rows<Tag> {
  return rowsOf(tags, ({ Key, Value }) => ({ key: Key, value: Value }));
}

export function tagsOfRows(rows: Rows<Tag>): Tag[] {
  return rows.map(({ values: { key, value = '' } }) => ({ Key: key, Value: value }));
}
