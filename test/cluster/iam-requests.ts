/** Calls of IAM and STS without retries, over as many connections as there are calls in flight. */
import { createHash } from 'node:crypto';
import type { NodeConfig } from '../../node/config/schema.ts';
import { rawClient } from './signed-request.ts';
import type { Keys } from './users-page.ts';

export type IamCaller = Disposable & {
  /** The XML of the reply. Rejects unless its status is 200. */
  readonly call: (action: string, words?: Readonly<Record<string, string>>) => Promise<string>;
  /** The status of a request of S3. */
  readonly statusOf: (method: string, path: string) => Promise<number>;
};

/** Without keys, the requests are not signed. */
export function iamCaller({ listen, cluster: { region } }: NodeConfig, keys?: Keys): IamCaller {
  const client = rawClient({
    AWS_ENDPOINT_URL: `http://${listen.s3}`,
    AWS_ACCESS_KEY_ID: keys?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: keys?.secret_key ?? '',
  });
  const tamper = (headers: Record<string, string>): void => {
    if (keys === undefined) delete headers['authorization'];
  };
  const call: IamCaller['call'] = async (action, words) => {
    const [service, Version] = action.startsWith('Assume') ? ['sts', '2011-06-15'] : ['iam', '2010-05-08'];
    const body = new URLSearchParams({ Action: action, Version, ...words }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const payload = createHash('sha256').update(body).digest('hex');
    const reply = await client.send('POST', '/', { body, headers, payload, service, region, tamper });
    if (reply.status !== 200) throw new Error(`${action}: ${reply.status} ${reply.code}: ${textIn(reply.body.toString(), 'Message')}`);
    return reply.body.toString();
  };
  const statusOf: IamCaller['statusOf'] = async (method, path) => (await client.send(method, path, { region })).status;
  return { call, statusOf, [Symbol.dispose]: () => client[Symbol.dispose]() };
}

/** The text of the first element of this name. */
export function textIn(xml: string, name: string): string {
  return new RegExp(`<${name}>([^<]*)<`).exec(xml)?.[1] ?? '';
}

export function policyOf(statement: object): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
}

/** Creates a member of the group `staff`, with one access key. */
export async function addEmployee({ call }: IamCaller, UserName: string): Promise<Keys> {
  await call('CreateUser', { UserName });
  await call('AddUserToGroup', { UserName, GroupName: 'staff' });
  const key = await call('CreateAccessKey', { UserName });
  return { access_key: textIn(key, 'AccessKeyId'), secret_key: textIn(key, 'SecretAccessKey') };
}
