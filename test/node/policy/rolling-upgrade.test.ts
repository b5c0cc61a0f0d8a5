/** While older nodes serve, a policy that only newer ones could evaluate is refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireAllNodesEvaluate } from '../../../node/policy/rolling-upgrade.ts';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';

async function isAccepted(fields: object, version: number): Promise<boolean> {
  const document = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Deny', Resource: '*', ...fields } });
  return await requireAllNodesEvaluate(readUserPolicy(document), async () => version).then(
    () => true,
    () => false,
  );
}

const on = (key: string): object => ({ Condition: { Null: { [key]: 'false' } } });

test('keys that older nodes would evaluate as absent need cluster version 3', async () => {
  for (const [fields, isOld] of [
    [{ Action: 's3:GetObject', ...on('s3:ExistingObjectTag/a') }, false],
    [{ NotAction: 's3:PutObject', ...on('s3:ExistingObjectTag/a') }, false],
    [{ Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/${s3:ExistingObjectTag/a}' }, false],
    [{ Action: 'iam:*', ...on('aws:MultiFactorAuthPresent') }, false],
    [{ Action: 's3:Put*', ...on('s3:RequestObjectTagKeys') }, false],
    [{ Action: 's3:PutObject', ...on('s3:RequestObjectTagKeys') }, true],
    [{ Action: '*', ...on('aws:SourceVpce') }, true],
  ] as const) {
    assert.deepEqual([await isAccepted(fields, 2), await isAccepted(fields, 3)], [isOld, true], JSON.stringify(fields));
  }
});
