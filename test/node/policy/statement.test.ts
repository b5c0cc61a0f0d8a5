/** The lines of any policy that is accepted say the same as the policy, and its wildcards mean what they mean in AWS. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { type Condition, encodeStatements, type Statement } from '../../../node/policy/statement.ts';
import { fits } from '../../../node/policy/wildcards.ts';
import { escapedLines } from '../../../node/text/lines.ts';
import { ACCOUNT, policyWith, statementsOf } from './policies.ts';

/** Reads lines as the data plane does: by the first blank. */
function readLines(lines: string): readonly Statement[] {
  type Draft = { effect: 'allow' | 'deny'; conditions: { operator: string; key: string; values: string[] }[] } & Record<string, unknown>;
  const statements: Draft[] = [];
  const fields: Readonly<Record<string, string>> = { who: 'who', action: 'actions', resource: 'resources' };
  for (const line of lines.split('\n').slice(0, -1)) {
    const [word = '', ...rest] = line.split(' ');
    const text = rest.join(' ').replace(/%0A/g, '\n').replace(/%0D/g, '\r').replace(/%25/g, '%');
    if (word === 'allow' || word === 'deny') statements.push({ effect: word, conditions: [] });
    const statement = statements.at(-1);
    assert.ok(statement !== undefined);
    const name = fields[word.replace('-not', '')];
    if (name !== undefined) {
      const { values } = (statement[name] ??= { isNot: word.endsWith('-not'), values: [] }) as { values: string[] };
      values.push(text);
    }
    const [operator = '', ...key] = text.split(' ');
    if (word === 'if') statement.conditions.push({ operator, key: key.join(' '), values: [] });
    if (word === 'is') statement.conditions.at(-1)?.values.push(text);
  }
  return statements as unknown as readonly Statement[];
}

const text = fc.string({ unit: 'grapheme', maxLength: 30 }).map((one) => one.replaceAll('${', ''));
const awkward = fc.oneof(text, fc.constantFrom('', ' ', 'a\nallow', '%0A', '%', '\r\n', 'a%250D', '*', '?'));
const several = <Value>(one: fc.Arbitrary<Value>): fc.Arbitrary<Value | Value[]> =>
  fc.oneof(one, fc.array(one, { minLength: 1, maxLength: 4 }));
const listed = <Value>(value: Value | readonly Value[]): readonly Value[] => (Array.isArray(value) ? value : [value as Value]);
const fields = fc.record({
  Sid: text,
  Effect: fc.constantFrom('Allow', 'Deny'),
  Principal: fc.constantFrom('*', { AWS: [ACCOUNT, `arn:aws:iam::${ACCOUNT}:user/Ann`] }),
  Action: several(fc.constantFrom('s3:GetObject', 's3:Put*', 's3:*', 's3:DeleteObject?ersion')),
  Resource: several(awkward.map((key) => `arn:aws:s3:::b/${key}`)),
  Condition: fc.dictionary(
    fc.constantFrom('StringEquals', 'StringNotLike', 'ForAnyValue:StringLikeIfExists'),
    fc.dictionary(fc.constantFrom('aws:referer', 'aws:UserAgent'), several(awkward)),
  ),
});

test('the lines of any policy read back as its statements', async () => {
  await fc.assert(
    fc.property(fc.array(fields, { minLength: 1, maxLength: 5 }), (all) => {
      const document = JSON.stringify({ Statement: all });
      const statements = statementsOf(document);
      assert.deepEqual(readLines(encodeStatements(statements)), statements);
      for (const [index, one] of all.entries()) {
        const { resources, conditions } = statements[index] as Statement;
        assert.deepEqual(resources.values, listed(one.Resource));
        const given = Object.entries(one.Condition).flatMap(([operator, keys]) =>
          Object.entries(keys).map(([key, values]): Condition => ({ operator, key, values: listed(values) })),
        );
        assert.deepEqual(conditions, given);
      }
    }),
  );
});

test('any text comes back from its line, whatever stands around it', async () => {
  await fc.assert(
    fc.property(awkward, awkward, (one, other) => {
      assert.equal(escapedLines.value(escapedLines.encode(['other', other], ['source', one]), 'source'), one);
    }),
  );
  assert.equal(escapedLines.value('sources a\n', 'source'), undefined);
});

test('a pattern fits what a regular expression says', async () => {
  const short = fc.string({ unit: fc.constantFrom('a', 'b', '*', '?'), maxLength: 8 });
  await fc.assert(
    fc.property(short, fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 10 }), (pattern, subject) => {
      const expression = new RegExp(`^${pattern.replaceAll('*', '.*').replaceAll('?', '.')}$`);
      assert.equal(fits(pattern, subject), expression.test(subject), `${pattern} and ${subject}`);
    }),
  );
});

test('a pattern of many wildcards takes no time', () => {
  assert.throws(() => statementsOf(policyWith({ Action: `s3:${'*?'.repeat(9000)}` })), /Policy has invalid action/);
});
