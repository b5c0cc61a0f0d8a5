/** The IAM calls of the CLI. */
import path from 'node:path';
import { type IamCall, type IamParameters, iamRequest, listMembers, parseResponse } from '../client/aws-client.ts';
import type { XmlElement } from '../xml/reader.ts';
import { errorResponseOf, type S3Access, sendS3 } from './s3-request.ts';

export type NewKey = { readonly id: string; readonly secret: string; readonly expires: string | null };

export class IamClient {
  readonly #send: IamCall;

  constructor(access: S3Access) {
    this.#send = async (action, parameters) => (await sendS3(access, iamRequest(action, parameters))).body;
  }

  /** The result element of an action, or the whole response if the action has no result. */
  async call(action: string, parameters: IamParameters = {}): Promise<XmlElement> {
    const response = parseResponse(await this.#send(action, parameters));
    if (response.name !== `${action}Response`) throw new Error(`${action}: the endpoint did not return an IAM response`);
    return response.all(`${action}Result`)[0] ?? response;
  }

  /** The members of a list, from all its pages. */
  list(action: string, parameters: IamParameters = {}): Promise<readonly XmlElement[]> {
    return listMembers(this.#send, action, parameters);
  }

  /** One field of each member, or without a name the members themselves. */
  async names(action: string, field: string, parameters: IamParameters = {}): Promise<readonly string[]> {
    return (await this.list(action, parameters)).map((member) => (field === '' ? member.ownText() : (member.text(field) ?? '')));
  }

  /** All users with their keys, groups and policies. Undefined if the caller lacks the permission for that call, or the node is too old for it. */
  async userDetails(): Promise<readonly XmlElement[] | undefined> {
    try {
      return await this.list('GetAccountAuthorizationDetails', { 'Filter.member.1': 'User' });
    } catch (error) {
      if (['AccessDenied', 'InvalidAction'].includes(errorResponseOf(error)?.code ?? '')) return undefined;
      throw error;
    }
  }

  async createKey(parameters: IamParameters): Promise<NewKey> {
    const key = (await this.call('CreateAccessKey', parameters)).only('AccessKey');
    return { id: key.text('AccessKeyId') ?? '', secret: key.text('SecretAccessKey') ?? '', expires: key.text('Expiration') ?? null };
  }

  /** The ARN of the policy with this name (case-insensitive), and the names of all policies. */
  async findPolicy(name: string): Promise<{ readonly arn: string | undefined; readonly known: readonly string[] }> {
    const arns = await this.names('ListPolicies', 'Arn');
    const fitting = arns.filter((arn) => arn === name || path.basename(arn).toLowerCase() === name.toLowerCase());
    // A customer managed policy takes precedence over an AWS managed policy of the same name.
    return { arn: fitting.find((arn) => !arn.includes('::aws:')) ?? fitting[0], known: arns.map((arn) => path.basename(arn)) };
  }
}

/** As shell exports, or as JSON. */
export function newKeyText(key: NewKey, { json }: { readonly json: boolean }): string {
  if (json) return JSON.stringify(key);
  const end = key.expires === null ? '' : `\n# expires at ${key.expires}`;
  return `export AWS_ACCESS_KEY_ID=${key.id}\nexport AWS_SECRET_ACCESS_KEY=${key.secret}${end}`;
}
