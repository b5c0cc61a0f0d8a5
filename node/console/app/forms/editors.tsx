/** The two shapes of a setting: one set of fields, or a list of rows that each have the same fields. */
import { ActionIcon, Button, Group, Stack, Text } from '@mantine/core';
import { Plus, X } from 'lucide-react';
import { UserText } from '../ui/user-text.tsx';
import { areValid, type Field, Fields, lookSame, type Values } from './fields.tsx';
import type { Editor, EditorContext } from './stored-form.tsx';

/** `adapt` can restrict the choices by the state of the setting's owner. */
export function fieldsEditor<Owner>(
  fields: readonly Field[],
  adapt?: (field: Field, context: EditorContext<Values, Owner>) => Field,
): Editor<Values, Owner> {
  return {
    isValid: (values) => areValid(fields, values),
    render: (context) => (
      <Fields
        {...context}
        fields={fields.map((field) => adapt?.(field, context) ?? field)}
        onChange={(values) => context.onChange(lookSame(fields, values, context.stored) ? context.stored : values)}
      />
    ),
  };
}

/** `original`: the stored item, for its parts that have no field. `stored`: its values. */
export type Row<Item> = { readonly id: number; readonly values: Values; readonly original?: Item; readonly stored?: Values };
export type Rows<Item> = readonly Row<Item>[];

export function rowsOf<Item>(items: readonly Item[] | undefined, toValues: (item: Item) => Values): Rows<Item> {
  return (items ?? []).map((original, id) => ({ id, values: toValues(original), original, stored: toValues(original) }));
}

type RowsOptions<Item> = {
  readonly noun: string;
  readonly fields: readonly Field[];
  readonly initial?: Values;
  readonly maxRows?: number;
  /** The name of a field that must differ between rows. */
  readonly uniqueField?: string;
  /** Describes the parts without a field. */
  readonly note?: (original: Item) => string;
};

export function rowsEditor<Item>(options: RowsOptions<Item>): Editor<Rows<Item>> {
  const { noun, fields, initial = {}, maxRows = Infinity, uniqueField, note } = options;
  const fieldsOf = ({ id, values, stored }: Row<Item>, rows: Rows<Item>): readonly Field[] =>
    fields.map((field) => {
      const { name, label } = field;
      // What the cluster has stored stays valid, also if the form would refuse it as a likely slip.
      if (stored?.[name] === values[name]) return { ...field, problem: () => undefined };
      const isTaken = name === uniqueField && rows.some((other) => other.id !== id && other.values[name] === values[name]);
      return isTaken ? { ...field, problem: () => `Another ${noun} has this ${label.toLowerCase()}.` } : field;
    });
  return {
    isValid: (rows) => rows.every((row) => areValid(fieldsOf(row, rows), row.values)),
    render: ({ value: rows, onChange, isReadOnly }) => (
      <Stack gap="xs">
        {rows.map((row, index) => (
          <div key={row.id} role="group" aria-label={`${noun} ${index + 1}`} className={fields.length > 2 ? 'form-row' : 'form-pair'}>
            <Group gap="xs" wrap="nowrap" align="flex-start">
              <Fields
                fields={fieldsOf(row, rows)}
                value={row.values}
                isReadOnly={isReadOnly}
                onChange={(values) => onChange(rows.with(index, { ...row, values }))}
              />
              {!isReadOnly && (
                <ActionIcon mt={28} aria-label={`Remove ${noun} ${index + 1}`} onClick={() => onChange(rows.toSpliced(index, 1))}>
                  <X size={15} aria-hidden />
                </ActionIcon>
              )}
            </Group>
            {row.original !== undefined && note?.(row.original) && (
              <Text size="sm" c="dimmed" mt="xs">
                <UserText>{note(row.original)}</UserText>
              </Text>
            )}
          </div>
        ))}
        <Group gap="sm">
          {!isReadOnly && (
            <Button
              variant="default"
              size="xs"
              disabled={rows.length >= maxRows}
              leftSection={<Plus size={14} aria-hidden />}
              onClick={() => onChange([...rows, { id: (rows.at(-1)?.id ?? -1) + 1, values: initial }])}
            >
              Add {noun}
            </Button>
          )}
          {!isReadOnly && rows.length >= maxRows && (
            <Text size="sm" c="dimmed">
              At most {maxRows} {noun}s are allowed.
            </Text>
          )}
          {rows.length === 0 && (
            <Text size="sm" c="dimmed">
              No {noun}s
            </Text>
          )}
        </Group>
      </Stack>
    ),
  };
}
