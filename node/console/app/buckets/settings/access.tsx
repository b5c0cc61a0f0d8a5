/** The settings that decide who reaches a bucket: Block Public Access, the bucket policy and CORS. */
import {
  type CORSRule,
  DeleteBucketCorsCommand,
  DeleteBucketPolicyCommand,
  GetBucketCorsCommand,
  GetBucketPolicyCommand,
  GetPublicAccessBlockCommand,
  PutBucketCorsCommand,
  PutBucketPolicyCommand,
  PutPublicAccessBlockCommand,
} from '@aws-sdk/client-s3';
import { Button, Group, Text } from '@mantine/core';
import { Plus } from 'lucide-react';
import type { JSX } from 'react';
import { readInteger } from '../../../../text/number.ts';
import { fieldsEditor, type Rows, rowsEditor, rowsOf } from '../../forms/editors.tsx';
import { checked, isChecked, linesOf, type Values } from '../../forms/fields.tsx';
import type { EditorContext } from '../../forms/stored-form.tsx';
import { PolicyEditor } from '../../policy/policy-editor.tsx';
import { useConsole } from '../../session/context.ts';
import { bucketArn, objectArn, usePermissions } from '../../session/permissions.ts';
import { defineSetting } from './setting.tsx';

const BLOCKS = [
  ['BlockPublicPolicy', 'Refuse new public policies'],
  ['RestrictPublicBuckets', 'Restrict access through an existing public policy'],
  ['BlockPublicAcls', 'Refuse new public ACLs'],
  ['IgnorePublicAcls', 'Ignore existing public ACLs'],
] as const;

export const publicAccess = defineSetting<Values>({
  title: 'Block Public Access',
  description: 'Prevents policies and ACLs from opening the bucket to everyone.',
  getAction: 's3:GetBucketPublicAccessBlock',
  putAction: 's3:PutBucketPublicAccessBlock',
  absent: { subresource: 'publicAccessBlock', draft: Object.fromEntries(BLOCKS.map(([name]) => [name, ''])) },
  editor: fieldsEditor(BLOCKS.map(([name, label]) => ({ name, label, kind: 'checkbox' }))),
  warning: (values, stored) => {
    const lifted = BLOCKS.filter(([name]) => isChecked(stored[name]) && !isChecked(values[name])).map(([, label]) => `"${label}"`);
    return lifted.length === 0 ? undefined : `Without ${lifted.join(' and ')}, the bucket can become public.`;
  },
  read: async ({ s3 }, Bucket) => {
    const { PublicAccessBlockConfiguration: blocks } = await s3.send(new GetPublicAccessBlockCommand({ Bucket }));
    return Object.fromEntries(BLOCKS.map(([name]) => [name, checked(blocks?.[name])]));
  },
  write: ({ s3 }, Bucket, values) => {
    const PublicAccessBlockConfiguration = Object.fromEntries(BLOCKS.map(([name]) => [name, isChecked(values[name])]));
    return s3.send(new PutPublicAccessBlockCommand({ Bucket, PublicAccessBlockConfiguration }));
  },
});

/** The draft is null without a policy. */
function PolicyField({
  owner: { name },
  value,
  onChange,
  isReadOnly,
}: EditorContext<string | null, { readonly name: string }>): JSX.Element {
  const { account } = useConsole().session.identity;
  const may = usePermissions({ remove: { action: 's3:DeleteBucketPolicy', resource: bucketArn(name) } });
  const Principal = { AWS: `arn:aws:iam::${account}:user/NAME` };
  const reading = {
    Effect: 'Allow',
    Principal,
    Action: ['s3:GetObject', 's3:ListBucket'],
    Resource: [bucketArn(name), objectArn(name, '*')],
  };
  const add = (): void => onChange(JSON.stringify({ Version: '2012-10-17', Statement: [reading] }, null, 2));
  if (value === null) {
    return (
      <Group gap="sm">
        {!isReadOnly && (
          <Button variant="default" size="xs" leftSection={<Plus size={14} aria-hidden />} onClick={add}>
            Add policy
          </Button>
        )}
        <Text size="sm" c="dimmed">
          No policy
        </Text>
      </Group>
    );
  }
  return (
    <>
      <PolicyEditor kind="bucket" bucket={name} value={value} onChange={onChange} readOnly={isReadOnly} />
      {may.remove && (
        <Button variant="default" size="xs" mr="auto" onClick={() => onChange(null)}>
          Remove policy
        </Button>
      )}
    </>
  );
}

export const policy = defineSetting<string | null>({
  title: 'Bucket policy',
  description: 'Allows or denies access to this bucket, in addition to the policies of users and roles.',
  getAction: 's3:GetBucketPolicy',
  putAction: 's3:PutBucketPolicy',
  absent: { subresource: 'policy', draft: null },
  // The editor shows mistakes as one types, and the cluster has the last word.
  editor: { isValid: (text) => text?.trim() !== '', render: (context) => <PolicyField {...context} /> },
  warning: (text) => (text === null ? 'The bucket policy is deleted. What it allows or denies no longer applies.' : undefined),
  read: async ({ s3 }, Bucket) => (await s3.send(new GetBucketPolicyCommand({ Bucket }))).Policy ?? null,
  write: ({ s3 }, Bucket, Policy) =>
    Policy === null
      ? s3.send(new DeleteBucketPolicyCommand({ Bucket }))
      : s3.send(new PutBucketPolicyCommand({ Bucket, Policy: Policy.trim() })),
});

const METHODS = /^(GET|HEAD|PUT|POST|DELETE)$/;
const methodsOf = (text = ''): string[] => linesOf(text.toUpperCase().replace(/[\s,]+/g, '\n'));

/** A browser sends its origin without a path or a final slash, so a rule that has one never matches. */
function originsProblem(text: string): string | undefined {
  const wrong = linesOf(text).find((origin) => !/^([a-z][a-z\d+.-]*:\/\/|\*(:\/\/)?)[^\s,/?#]*$|^null$/.test(origin));
  return wrong === undefined ? undefined : `"${wrong}" is not an origin, expected * or one like https://app.example.com, without a path.`;
}

const headersProblem = (text: string): string | undefined =>
  linesOf(text).some((name) => /[\s,:]/.test(name)) ? 'Expected one header name in each line.' : undefined;

export const cors = defineSetting<Rows<CORSRule>>({
  title: 'CORS',
  description: 'Lets web pages of other origins use the bucket. The console needs no rule.',
  getAction: 's3:GetBucketCORS',
  putAction: 's3:PutBucketCORS',
  absent: { subresource: 'cors', draft: [] },
  editor: rowsEditor({
    noun: 'rule',
    initial: { methods: 'GET, HEAD' },
    fields: [
      {
        name: 'origins',
        kind: 'lines',
        label: 'Allowed origins',
        description: 'One in each line',
        placeholder: 'https://app.example.com',
        isRequired: true,
        problem: originsProblem,
      },
      { name: 'headers', kind: 'lines', label: 'Allowed headers', problem: headersProblem },
      { name: 'exposed', kind: 'lines', label: 'Exposed headers', problem: headersProblem },
      {
        name: 'methods',
        label: 'Allowed methods',
        isRequired: true,
        problem: (text) =>
          methodsOf(text).every((method) => METHODS.test(method)) ? undefined : 'Expected GET, HEAD, PUT, POST or DELETE.',
      },
      {
        name: 'age',
        label: 'Preflight cache in seconds',
        problem: (text) => (readInteger(text) === undefined ? 'Expected a whole number.' : undefined),
      },
    ],
  }),
  read: async ({ s3 }, Bucket) =>
    rowsOf((await s3.send(new GetBucketCorsCommand({ Bucket }))).CORSRules, (rule) => ({
      origins: rule.AllowedOrigins?.join('\n'),
      headers: rule.AllowedHeaders?.join('\n'),
      exposed: rule.ExposeHeaders?.join('\n'),
      methods: rule.AllowedMethods?.join(', '),
      age: rule.MaxAgeSeconds?.toString(),
    })),
  write: ({ s3 }, Bucket, rows) => {
    if (rows.length === 0) return s3.send(new DeleteBucketCorsCommand({ Bucket }));
    const CORSRules = rows.map(({ original, values: { origins, headers, exposed, methods, age = '' } }) => ({
      ...original,
      AllowedOrigins: linesOf(origins),
      AllowedHeaders: linesOf(headers),
      ExposeHeaders: linesOf(exposed),
      AllowedMethods: methodsOf(methods),
      MaxAgeSeconds: readInteger(age),
    }));
    return s3.send(new PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }));
  },
});
