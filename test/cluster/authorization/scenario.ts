/** A cluster with an OpenID provider, and in it scenarios: each a bucket, a user and a role with policies, and all kinds of credentials. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { type IssuerServer, issuerServer } from '../../node/identity/issuer-server.ts';
import { fourNodes } from '../four-nodes.ts';
import type { Reply } from '../signed-request.ts';
import type { Principal, Statement } from './evaluator.ts';
import { ANY_POLICY, ANY_TRUST, iamCases, queryRequest, TAKEN } from './iam-cases.ts';
import type { Names, Policies } from './policies.ts';
import { type Bucket, type Case, OBJECT, SOURCE, s3Cases, TAG_SET, TAGS, UPLOADED, withBody } from './s3-cases.ts';
import { Client, type Credentials, DOMAIN, type Request, USER_AGENT } from './signing.ts';

type Words = Readonly<Record<string, string>>;

export type Caller = Principal & { readonly name: string; readonly credentials: Credentials | undefined };

export type Scenario = {
  readonly bucket: Bucket;
  readonly names: Names;
  readonly policies: Policies;
  readonly callers: readonly Caller[];
  readonly cases: readonly Case[];
  /** Takes back what a successful request changed. */
  readonly undo: (operation: Case) => Promise<void>;
};

/** A role that trusts the account and the provider, and has no permissions. */
export const OPEN_ROLE = 'open';

export const element = (name: string, reply: Pick<Reply, 'body'>): string =>
  new RegExp(`<${name}>([^<]*)<`).exec(reply.body.toString())?.[1] ?? '';
const document = (Statement: readonly Statement[]): string => JSON.stringify({ Version: '2012-10-17', Statement });

function credentialsIn(reply: Reply): Credentials {
  const token = element('SessionToken', reply);
  return { accessKey: element('AccessKeyId', reply), secretKey: element('SecretAccessKey', reply), ...(token === '' ? {} : { token }) };
}

const team = (value: string): Words => ({ 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': value });

export class Account implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  #clients: readonly Client[] = [];
  #issuer: IssuerServer | undefined;
  #logs = (): string => '';
  #provider = '';
  #scenarios = 0;
  #requests = 0;
  id = '';
  root: Credentials | undefined;
  iamCases: readonly Case[] = [];

  async start(): Promise<void> {
    const cluster = this.#stack.use(await fourNodes({ encryption: { keys: [makeMasterKey('first')] }, s3: { domains: [DOMAIN] } }));
    const issuer = this.#stack.use(await issuerServer(cluster.folder));
    this.#clients = cluster.configs.map((config) => this.#stack.use(new Client(config.listen.s3, config.cluster.region)));
    this.root = { accessKey: cluster.root.access_key, secretKey: cluster.root.secret_key };
    this.#issuer = issuer;
    this.#logs = () => cluster.nodes.map(({ log }) => log.slice(-1000)).join('\n');
    this.#provider = issuer.url.replace('https://', '');
    this.id = element('Account', await this.call('GetCallerIdentity'));
    const thumbprint = new X509Certificate(issuer.certificate).fingerprint.replaceAll(':', '');
    await this.call('CreateOpenIDConnectProvider', {
      Url: issuer.url,
      'ClientIDList.member.1': 'openlake',
      'ThumbprintList.member.1': thumbprint,
    });
    await this.call('CreateUser', { UserName: TAKEN });
    await this.call('CreateGroup', { GroupName: TAKEN });
    await this.call('CreateRole', { RoleName: TAKEN, AssumeRolePolicyDocument: ANY_TRUST });
    await this.call('CreatePolicy', { PolicyName: TAKEN, PolicyDocument: ANY_POLICY });
    await this.call('CreateRole', { RoleName: OPEN_ROLE, AssumeRolePolicyDocument: this.#trust(this.arn('root')) });
    await this.must({ method: 'PUT', bucket: 'spare' });
    this.iamCases = iamCases(this.id, this.#provider, await this.newKey(TAKEN).then(({ accessKey }) => accessKey));
  }

  /** The nodes in turn. */
  get client(): Client {
    this.#requests += 1;
    return this.#clients[this.#requests % this.#clients.length] as Client;
  }

  arn(resource: string): string {
    return `arn:aws:iam::${this.id}:${resource}`;
  }

  async webToken(): Promise<string> {
    return (await this.#issuer?.token({ exp: Math.floor(Date.now() / 1000) + 3600 })) ?? '';
  }

  /** Sends a request again while the cluster is busy, as SDKs do. */
  async send(...parts: Parameters<Client['send']>): Promise<Reply> {
    for (let attempt = 1; ; attempt += 1) {
      const reply = await this.client.send(...parts).catch((cause: unknown) => {
        throw new Error(`No reply to ${JSON.stringify(parts[0])}. The logs end with:\n${this.#logs()}`, { cause });
      });
      // GetObjects has the status of its entry in the body.
      const isBusy = reply.status === 503 || reply.code === 'ConcurrentModification' || reply.body.toString().startsWith('503 0 0 ');
      if (attempt === 10 || !isBusy) return reply;
    }
  }

  /** A request that must succeed; by default of the root user. */
  async must(request: Request, credentials = this.root): Promise<Reply> {
    const reply = await this.send(request, credentials);
    assert.ok(reply.status < 300, `${JSON.stringify(request)}: ${reply.body}`);
    return reply;
  }

  async call(action: string, parameters: Words = {}, credentials = this.root): Promise<Reply> {
    const { query, ...request } = queryRequest(action, parameters);
    const form = { headers: { 'content-type': 'application/x-www-form-urlencoded' }, body: new URLSearchParams(query).toString() };
    return await this.must({ ...request, method: 'POST', ...form }, credentials);
  }

  async newKey(UserName: string): Promise<Credentials> {
    return credentialsIn(await this.call('CreateAccessKey', { UserName }));
  }

  async temporary(action: string, parameters: Words, credentials = this.root): Promise<Credentials> {
    return credentialsIn(await this.call(action, parameters, credentials));
  }

  async scenario(policiesOf: (names: Names) => Policies): Promise<Scenario> {
    this.#scenarios += 1;
    const [UserName, RoleName, name] = ['user', 'role', 'bucket'].map((word) => `${word}-${this.#scenarios}`) as [string, string, string];
    const filled = await this.#fill(name);
    const permissions = [...s3Cases(filled), ...this.iamCases, { permissions: [{ action: 'sts:AssumeRole', resource: '*' }] }];
    const names = {
      account: this.id,
      bucket: name,
      user: this.arn(`user/staff/${UserName}`),
      role: this.arn(`role/jobs/${RoleName}`),
      versions: [filled.objectVersion, filled.sourceVersion],
      permissions: permissions.flatMap((one) => one.permissions),
    };
    const policies = policiesOf(names);
    await this.call('CreateUser', { UserName, Path: '/staff/', ...team('users') });
    await this.call('CreateRole', { RoleName, Path: '/jobs/', AssumeRolePolicyDocument: this.#trust(names.user), ...team('roles') });
    // Before the policies, which may deny sts:AssumeRole.
    const callers = await this.#callers(names, policies, await this.newKey(UserName));
    const PolicyArn = element('Arn', await this.call('CreatePolicy', { PolicyName: name, PolicyDocument: document(policies.identity) }));
    await this.call('AttachUserPolicy', { UserName, PolicyArn });
    await this.call('AttachRolePolicy', { RoleName, PolicyArn });
    const bucket = { ...filled, policy: document(policies.bucket) };
    const putPolicy = withBody({ method: 'PUT', bucket: name, query: { policy: '' } }, bucket.policy);
    await this.must(putPolicy);
    const undo = async ({ name: operation }: Case): Promise<void> => {
      if (operation === 'PutBucketNamespace') await this.must({ method: 'DELETE', bucket: name, query: { namespace: '' } });
      // A bucket that leaves its namespace loses its policy.
      if (['DeleteBucketPolicy', 'PutBucketNamespace'].includes(operation)) await this.must(putPolicy);
      if (!operation.startsWith('DeleteObjectTagging')) return;
      await this.must({ method: 'DELETE', bucket: name, query: { policy: '' } });
      await this.must(withBody({ method: 'PUT', bucket: name, key: OBJECT, query: { tagging: '' } }, TAG_SET));
      await this.must(putPolicy);
    };
    return { bucket, names, policies, callers, cases: s3Cases(bucket), undo };
  }

  #trust(AWS: string): string {
    const web = { Principal: { Federated: this.arn(`oidc-provider/${this.#provider}`) }, Action: 'sts:AssumeRoleWithWebIdentity' };
    const Condition = { StringLike: { [`${this.#provider}:sub`]: 'system:serviceaccount:ml:*' } };
    const statements = [
      { Principal: { AWS }, Action: 'sts:AssumeRole' },
      { ...web, Condition },
    ];
    return JSON.stringify({ Statement: statements.map((statement) => ({ Effect: 'Allow', ...statement })) });
  }

  async #fill(bucket: string): Promise<Bucket> {
    await this.must({ method: 'PUT', bucket, headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
    const put = async (key: string): Promise<string> => {
      const { headers } = await this.must(withBody({ method: 'PUT', bucket, key, headers: { 'x-amz-tagging': TAGS } }, 'x'));
      return String(headers['x-amz-version-id']);
    };
    const upload = { bucket, key: UPLOADED };
    const begin = async (): Promise<string> => element('UploadId', await this.must({ method: 'POST', ...upload, query: { uploads: '' } }));
    const [objectVersion, sourceVersion, openUpload, abortedUpload] = await Promise.all([put(OBJECT), put(SOURCE), begin(), begin()]);
    await this.must({ method: 'DELETE', ...upload, query: { uploadId: abortedUpload } });
    return { name: bucket, policy: '', objectVersion, sourceVersion, openUpload, abortedUpload };
  }

  async #callers(names: Names, { identity, session }: Policies, key: Credentials): Promise<readonly Caller[]> {
    const principal = (type: Principal['type'], arn: string | undefined, more: Words = {}): Principal => ({
      type,
      ...(arn === undefined ? {} : { arn }),
      identityPolicy: type === 'User' || type === 'AssumedRole' ? identity : [],
      context: {
        'aws:SourceIp': '127.0.0.1',
        'aws:SecureTransport': 'false',
        'aws:UserAgent': USER_AGENT,
        'aws:PrincipalType': type,
        'aws:PrincipalArn': arn,
        'aws:PrincipalAccount': arn === undefined ? 'anonymous' : this.id,
        ...more,
      },
    });
    const root = principal('Account', this.arn('root'));
    const user = principal('User', names.user, { 'aws:PrincipalTag/team': 'users', 'aws:username': names.user.replace(/.*\//, '') });
    const role = principal('AssumedRole', names.role, { 'aws:PrincipalTag/team': 'roles' });
    const assume = { RoleArn: names.role, RoleSessionName: 'job' };
    const web = { ...assume, WebIdentityToken: await this.webToken() };
    const limited = await this.temporary('AssumeRole', { ...assume, Policy: document(session) }, key);
    return [
      { ...root, name: 'root', credentials: this.root },
      { ...root, name: 'session of root', credentials: await this.temporary('GetSessionToken', {}) },
      { ...user, name: 'user', credentials: key },
      { ...user, name: 'session of a user', credentials: await this.temporary('GetSessionToken', {}, key) },
      { ...role, name: 'role', credentials: await this.temporary('AssumeRole', assume, key) },
      { ...role, name: 'role with a session policy', sessionPolicy: session, credentials: limited },
      { ...role, name: 'web identity', credentials: await this.temporary('AssumeRoleWithWebIdentity', web) },
      { ...principal('Anonymous', undefined), name: 'anonymous', credentials: undefined },
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
