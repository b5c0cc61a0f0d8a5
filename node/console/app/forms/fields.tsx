/** Forms that are described as lists of fields. Every value is text, as typed. */
import { Checkbox, NativeSelect, Textarea, TextInput, type TextInputProps } from '@mantine/core';
import type { JSX } from 'react';
import './forms.css';

export type Values = Readonly<Partial<Record<string, string>>>;

export type Field = {
  readonly name: string;
  readonly label: string;
  readonly description?: string;
  readonly placeholder?: string;
  /** `checkbox`: empty or `on`. `lines`: one item in each line. Default: one line, or a choice if there are `options`. */
  readonly kind?: 'checkbox' | 'lines';
  /** Labels by value. */
  readonly options?: Readonly<Record<string, string>>;
  readonly isRequired?: boolean;
  /** It is sent as typed, so spaces alone do not make it empty. */
  readonly isLiteral?: boolean;
  readonly isShown?: (values: Values) => boolean;
  /** Not called for an empty field. */
  readonly problem?: (text: string) => string | undefined;
};

export type EditorProps<Draft> = { readonly value: Draft; readonly onChange: (value: Draft) => void; readonly isReadOnly: boolean };

export const checked = (isOn: boolean | undefined): string => (isOn === true ? 'on' : '');
export const isChecked = (text: string | undefined): boolean => text === 'on';
export const linesOf = (text = ''): string[] => text.split('\n').flatMap((line) => line.trim() || []);

const shown = (fields: readonly Field[], values: Values): readonly Field[] => fields.filter(({ isShown }) => isShown?.(values) ?? true);
const problemOf = ({ problem, isLiteral = false }: Field, text = ''): string | undefined =>
  (isLiteral ? text : text.trim()) === '' ? undefined : problem?.(text);

/** Whether two forms look the same. A hidden field keeps its text, which is no change. */
export function lookSame(fields: readonly Field[], one: Values, other: Values): boolean {
  return shown(fields, one).every(({ name }) => (one[name] ?? '') === (other[name] ?? ''));
}

export function areValid(fields: readonly Field[], values: Values): boolean {
  return shown(fields, values).every((field) => {
    const text = values[field.name] ?? '';
    return problemOf(field, text) === undefined && (text.trim() !== '' || field.isRequired !== true);
  });
}

export function Fields({ fields, value, onChange, isReadOnly }: EditorProps<Values> & { readonly fields: readonly Field[] }): JSX.Element {
  return (
    <div className="form-fields">
      {shown(fields, value).map((field) => (
        <FieldInput
          key={field.name}
          field={field}
          value={value[field.name] ?? ''}
          onChange={(text) => onChange({ ...value, [field.name]: text })}
          isReadOnly={isReadOnly}
        />
      ))}
    </div>
  );
}

export function FieldInput({ field, value, onChange, isReadOnly }: EditorProps<string> & { readonly field: Field }): JSX.Element {
  const { label, description, placeholder, kind, options, isRequired = false } = field;
  if (kind === 'checkbox') {
    const state = { checked: isChecked(value), disabled: isReadOnly };
    return <Checkbox {...{ label, description }} {...state} onChange={(event) => onChange(checked(event.target.checked))} />;
  }
  const input = {
    label,
    description,
    value,
    inputWrapperOrder: ['label', 'input', 'description', 'error'] satisfies TextInputProps['inputWrapperOrder'],
    onChange: (event: { readonly target: { readonly value: string } }) => onChange(event.target.value),
  };
  if (options !== undefined) {
    const data = Object.entries(options).map(([option, text]) => ({ value: option, label: text }));
    return <NativeSelect {...input} data={data} disabled={isReadOnly} />;
  }
  const text = { ...input, placeholder, required: isRequired, readOnly: isReadOnly, error: problemOf(field, value), spellCheck: false };
  return kind === 'lines' ? (
    <Textarea {...text} rows={3} resize="vertical" />
  ) : (
    <TextInput {...text} autoComplete="off" autoCapitalize="none" />
  );
}
