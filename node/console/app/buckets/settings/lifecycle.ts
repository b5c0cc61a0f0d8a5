/** Lifecycle rules. Tag and size filters and expiration dates have no fields, and are kept. */
import {
  DeleteBucketLifecycleCommand,
  GetBucketLifecycleConfigurationCommand,
  type LifecycleRule,
  PutBucketLifecycleConfigurationCommand,
  type TransitionDefaultMinimumObjectSize,
} from '@aws-sdk/client-s3';
import { type Row, type Rows, rowsEditor, rowsOf } from '../../forms/editors.tsx';
import { checked, type Field, isChecked, type Values } from '../../forms/fields.tsx';
import { formatBytes } from '../../ui/format.ts';
import { prefixProblem, spaceProblem } from '../../ui/typed-paths.ts';
import { COUNT, DAYS } from '../quantities.ts';
import { defineSetting } from './setting.tsx';

type Draft = { readonly rows: Rows<LifecycleRule>; readonly transitionMinimum?: TransitionDefaultMinimumObjectSize | undefined };

const days = (name: string, label: string): Field => ({ name, label, placeholder: 'Never', problem: DAYS.problem });
const FIELDS: readonly Field[] = [
  { name: 'id', label: 'Name', placeholder: 'Generated', isLiteral: true, problem: spaceProblem },
  { name: 'prefix', label: 'Prefix', placeholder: 'All objects', isLiteral: true, problem: prefixProblem },
  { name: 'status', label: 'Status', options: { Enabled: 'Enabled', Disabled: 'Disabled' } },
  { ...days('days', 'Expire objects after'), description: 'Such as 30d or 4w' },
  days('noncurrentDays', 'Delete noncurrent versions after'),
  days('uploadDays', 'Abort incomplete uploads after'),
  {
    name: 'newer',
    label: 'Noncurrent versions to keep',
    placeholder: 'None',
    problem: COUNT.problem,
    isShown: ({ noncurrentDays }) => Boolean(noncurrentDays),
  },
  { name: 'markers', kind: 'checkbox', label: 'Remove expired delete markers', isShown: (values) => !values['days']?.trim() },
];

function conditionsOf({ Filter = {} }: Partial<LifecycleRule>) {
  const { ObjectSizeGreaterThan, ObjectSizeLessThan } = Filter.And ?? Filter;
  return { Tags: Filter.And?.Tags ?? (Filter.Tag === undefined ? [] : [Filter.Tag]), ObjectSizeGreaterThan, ObjectSizeLessThan };
}

function note(rule: LifecycleRule): string {
  const { Tags, ObjectSizeGreaterThan: above, ObjectSizeLessThan: below } = conditionsOf(rule);
  const date = rule.Expiration?.Date?.toISOString().slice(0, 10);
  return [
    ...Tags.map(({ Key, Value }) => `Only objects with the tag ${Key}=${Value}.`),
    ...(above === undefined ? [] : [`Only objects above ${formatBytes(above)}.`]),
    ...(below === undefined ? [] : [`Only objects below ${formatBytes(below)}.`]),
    ...(date === undefined ? [] : [`Objects expire on ${date}, unless you set an age.`]),
  ].join(' ');
}

function toValues(rule: LifecycleRule): Values {
  return {
    id: rule.ID ?? '',
    prefix: rule.Filter?.And?.Prefix ?? rule.Filter?.Prefix ?? rule.Prefix ?? '',
    status: rule.Status,
    days: DAYS.write(rule.Expiration?.Days),
    noncurrentDays: DAYS.write(rule.NoncurrentVersionExpiration?.NoncurrentDays),
    uploadDays: DAYS.write(rule.AbortIncompleteMultipartUpload?.DaysAfterInitiation),
    newer: COUNT.write(rule.NoncurrentVersionExpiration?.NewerNoncurrentVersions),
    markers: checked(rule.Expiration?.ExpiredObjectDeleteMarker),
  };
}

const isUnchanged = ({ values, original }: Row<LifecycleRule>): boolean =>
  original !== undefined && JSON.stringify(toValues(original)) === JSON.stringify(values);

function expirationOf({ values, original }: Row<LifecycleRule>): LifecycleRule['Expiration'] {
  const [Days, date] = [DAYS.read(values['days']), original?.Expiration?.Date];
  if (Days !== undefined) return { Days };
  // The cluster refuses a date together with markers, which is better than dropping either.
  const markers = isChecked(values['markers']) || undefined;
  return (date ?? markers) === undefined ? undefined : { Date: date, ExpiredObjectDeleteMarker: markers };
}

function toRule(row: Row<LifecycleRule>): LifecycleRule {
  if (row.original !== undefined && isUnchanged(row)) return row.original;
  const { id, prefix: Prefix = '', status, noncurrentDays, newer, uploadDays } = row.values;
  const conditions = conditionsOf(row.original ?? {});
  const hasConditions = conditions.Tags.length > 0 || (conditions.ObjectSizeGreaterThan ?? conditions.ObjectSizeLessThan) !== undefined;
  const [NoncurrentDays, DaysAfterInitiation] = [DAYS.read(noncurrentDays), DAYS.read(uploadDays)];
  return {
    ID: id || undefined,
    Status: status === 'Disabled' ? status : 'Enabled',
    Filter: hasConditions ? { And: { Prefix, ...conditions } } : { Prefix },
    Expiration: expirationOf(row),
    NoncurrentVersionExpiration:
      NoncurrentDays === undefined ? undefined : { NoncurrentDays, NewerNoncurrentVersions: COUNT.read(newer) || undefined },
    AbortIncompleteMultipartUpload: DaysAfterInitiation === undefined ? undefined : { DaysAfterInitiation },
  };
}

function scopeOf({ values: { prefix }, original }: Row<LifecycleRule>): string {
  const { Tags, ObjectSizeGreaterThan, ObjectSizeLessThan } = conditionsOf(original ?? {});
  const parts = [
    ...(prefix
      ? [`the prefix ${JSON.stringify(prefix)}${prefix.endsWith('/') ? '' : ` (also ${JSON.stringify(`${prefix}-other/`)})`}`]
      : []),
    ...Tags.map(({ Key, Value }) => `the tag ${Key}=${Value}`),
    ...((ObjectSizeGreaterThan ?? ObjectSizeLessThan) === undefined ? [] : ["a size in the rule's range"]),
  ];
  return parts.length === 0 ? 'in the whole bucket' : `with ${parts.join(' and ')}`;
}

function warning({ rows }: Draft, stored: Draft): string | undefined {
  const deletions = rows
    .filter((row) => !isUnchanged(row) && row.values['status'] === 'Enabled')
    .flatMap((row) => {
      const { Expiration, NoncurrentVersionExpiration: noncurrent } = toRule(row);
      const scope = scopeOf(row);
      return [
        ...(Expiration?.Days === undefined ? [] : [`Objects ${scope} expire after ${DAYS.write(Expiration.Days)}.`]),
        ...(Expiration?.Date === undefined ? [] : [`Objects ${scope} expire on ${Expiration.Date.toISOString().slice(0, 10)}.`]),
        ...(noncurrent === undefined ? [] : [`Noncurrent versions ${scope} are deleted after ${DAYS.write(noncurrent.NoncurrentDays)}.`]),
      ];
    });
  const removals = stored.rows
    .filter(({ original }) => !rows.some((row) => row.original?.ID === original?.ID))
    .map(({ original }) => `The rule ${JSON.stringify(original?.ID)} is deleted.`);
  const sentences = [...removals, ...deletions, ...(deletions.length === 0 ? [] : ['This also applies to those that already exist.'])];
  return sentences.join(' ') || undefined;
}

const rules = rowsEditor({ noun: 'rule', fields: FIELDS, initial: { status: 'Enabled' }, note });

export const lifecycle = defineSetting<Draft>({
  title: 'Lifecycle rules',
  description: 'Delete old objects, noncurrent versions and incomplete uploads automatically.',
  getAction: 's3:GetLifecycleConfiguration',
  putAction: 's3:PutLifecycleConfiguration',
  onlyFor: 'durable',
  absent: { subresource: 'lifecycle', draft: { rows: [] } },
  editor: {
    isValid: ({ rows }) => rules.isValid(rows),
    render: ({ value, stored, onChange, ...context }) =>
      rules.render({ ...context, value: value.rows, stored: stored.rows, onChange: (rows) => onChange({ ...value, rows }) }),
  },
  warning,
  read: async ({ s3 }, Bucket) => {
    const { Rules, TransitionDefaultMinimumObjectSize } = await s3.send(new GetBucketLifecycleConfigurationCommand({ Bucket }));
    return { rows: rowsOf(Rules, toValues), transitionMinimum: TransitionDefaultMinimumObjectSize };
  },
  write: ({ s3 }, Bucket, { rows, transitionMinimum }) => {
    if (rows.length === 0) return s3.send(new DeleteBucketLifecycleCommand({ Bucket }));
    const input = { Bucket, LifecycleConfiguration: { Rules: rows.map(toRule) }, TransitionDefaultMinimumObjectSize: transitionMinimum };
    return s3.send(new PutBucketLifecycleConfigurationCommand(input));
  },
});
