/** Operations of IAM at an S3 endpoint, for commands. */
import path from 'node:path';
import { parseXml, XmlElement } from '../s3/request/xml-reader.ts';
import { messageOf } from '../text/message-of.ts';
import { type S3Access, sendS3 } from './s3-request.ts';

export type Words = Readonly<Record<string, string>>;
export type NewKey = { readonly id: string; readonly secret: string; readonly expires: string | null };

export class IamClient {
  readonly #access: S3Access;

  constructor(access: S3Access) {
    this.#access = access;
  }

  /** The result of an operation; empty if it has none. */
  async call(action: string, words: Words = {}): Promise<XmlElement> {
    const body = new URLSearchParams({ Action: action, Version: '2010-05-08', ...words }).toString();
    const answer = await sendS3(this.#access, { method: 'POST', path: '/', body, service: 'iam', nowMs: Date.now() });
    const [result = new XmlElement('Result')] = parseXml(Buffer.from(answer.body), `${action}Response`).all(`${action}Result`);
    return result;
  }

  /** The members of all lists in the result, from all its pages. */
  async list(action: string, words: Words = {}): Promise<readonly XmlElement[]> {
    const members: XmlElement[] = [];
    let marker: Words | undefined = {};
    while (marker !== undefined) {
      const page: XmlElement = await this.call(action, { ...words, ...marker, MaxItems: '1000' });
      members.push(...page.children.flatMap((list) => list.all('member')));
      const next = page.text('Marker');
      marker = next === undefined ? undefined : { Marker: next };
    }
    return members;
  }

  /** One field of each member, or without a name the members themselves. */
  async names(action: string, field: string, words: Words = {}): Promise<readonly string[]> {
    return (await this.list(action, words)).map((member) => (field === '' ? member.ownText() : (member.text(field) ?? '')));
  }

  /** All users with their keys, groups and policies. Undefined if the caller lacks the permission for that call, or the node is too old for it. */
  async userDetails(): Promise<readonly XmlElement[] | undefined> {
    try {
      return await this.list('GetAccountAuthorizationDetails', { 'Filter.member.1': 'User' });
    } catch (error) {
      if (/^\w+: (403 AccessDenied|400 InvalidAction):/.test(messageOf(error))) return undefined;
      throw error;
    }
  }

  async createKey(words: Words): Promise<NewKey> {
    const key = (await this.call('CreateAccessKey', words)).only('AccessKey');
    return { id: key.text('AccessKeyId') ?? '', secret: key.text('SecretAccessKey') ?? '', expires: key.text('Expiration') ?? null };
  }

  /** The ARN of the policy of a name, and all that there are. Names that differ by case alone are the same. */
  async findPolicy(name: string): Promise<{ readonly arn: string | undefined; readonly known: readonly string[] }> {
    const arns = await this.names('ListPolicies', 'Arn');
    const fitting = arns.filter((arn) => arn === name || path.basename(arn).toLowerCase() === name.toLowerCase());
    // One of the cluster may be called like one of AWS.
    return { arn: fitting.find((arn) => !arn.includes('::aws:')) ?? fitting[0], known: arns.map((arn) => path.basename(arn)) };
  }
}

/** As a shell takes it, or as JSON. */
export function newKeyText(key: NewKey, { json }: { readonly json: boolean }): string {
  if (json) return JSON.stringify(key);
  const end = key.expires === null ? '' : `\n# expires at ${key.expires}`;
  return `export AWS_ACCESS_KEY_ID=${key.id}\nexport AWS_SECRET_ACCESS_KEY=${key.secret}${end}`;
}
