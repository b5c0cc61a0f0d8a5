/** The IAM user of the rows that measure the evaluation of policies. */
import { s3Access, sendS3 } from '../../node/cli/s3-request.ts';
import { parseResponse } from '../../node/client/aws-client.ts';
import type { Store } from './measure.ts';

/** As many as fit into the 2,048 bytes of a user's inline policies. */
const POLICIES = 10;

/** Creates a user and returns their credentials. Only the last of their policies allows the buckets with this prefix. */
export async function createUser(store: Store, bucketPrefix: string): Promise<Store['env']> {
  const access = s3Access(store.env, { endpoint: store.endpoints[0] });
  const call = async (Action: string, parameters: Readonly<Record<string, string>> = {}): Promise<string> => {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', UserName: 'engine', ...parameters }).toString();
    return (await sendS3(access, { method: 'POST', path: '/', service: 'iam', body })).body;
  };
  await call('CreateUser');
  for (let index = 0; index < POLICIES; index += 1) {
    const arn = `arn:aws:s3:::${index === POLICIES - 1 ? bucketPrefix : `team-${index}`}`;
    const Statement = [
      { Effect: 'Allow', Action: 's3:*', Resource: `${arn}*` },
      { Effect: 'Deny', Action: 's3:*', Resource: `${arn}/a/*` },
    ];
    await call('PutUserPolicy', { PolicyName: `p${index}`, PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }) });
  }
  const key = parseResponse(await call('CreateAccessKey'));
  const [id = '', secret = ''] = ['AccessKeyId', 'SecretAccessKey'].map((name) => key.texts(name)[0]);
  return { ...store.env, AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret };
}
