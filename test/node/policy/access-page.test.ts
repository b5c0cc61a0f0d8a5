/** The page about access agrees with `node/policy`: its policies are accepted, and it lists the same condition keys. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readBucketPolicy } from '../../../node/policy/bucket-policy.ts';
import { suppliedKeys } from '../../../node/policy/condition-keys.ts';

const readSource = (path: string): string => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8');
const page = readSource('docs/operating/access.md');

test('every policy on the page is accepted', () => {
  const documents = [...page.matchAll(/^```json\n(.*?)^```/gms)].map(([, text = '']) => text);
  assert.ok(documents.length > 3);
  for (const text of documents) {
    const policy = text.includes('"Statement"') ? text : `{"Statement":${text}}`;
    readBucketPolicy(policy, { bucket: 'models', people: { ownerId: 'owner-id', account: '123456789012', find: () => undefined } });
  }
});

test('the page lists exactly the condition keys that have values', () => {
  const table = page.split('\n\n').find((block) => block.startsWith('|') && block.includes('`aws:SourceIp`')) ?? '';
  const cells = table.split('\n').map((line) => line.split('|')[1]);
  const listed = [...cells.join().matchAll(/`([^`]+)`/g)].map(([, key = '']) => key);
  assert.deepEqual(listed.toSorted(), suppliedKeys.toSorted());
});
