/** Runs the commands in docs/operating/users.md with the AWS CLI, and reports the resulting permissions of their users. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { S3Client } from '@aws-sdk/client-s3';
import type { NodeConfig } from '../../node/config/schema.ts';
import { readSource } from '../architecture/sources.ts';
import { clientOf } from '../node/engine/node-process.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { runProgram } from './cluster.ts';

export type Keys = NodeConfig['credentials'][number] & { readonly session_token?: string };
export type Request = (client: S3Client) => Promise<unknown>;

/** A node whose S3 endpoint is known. */
type Reached = {
  readonly listen: Pick<NodeConfig['listen'], 's3'>;
  readonly cluster: Pick<NodeConfig['cluster'], 'region'>;
  readonly credentials: readonly Keys[];
};

/** The code blocks in one language below a heading of a page. */
export function blocksOf(heading: string, page: string, language = 'sh'): string[] {
  const [, section = ''] = readSource(page).split(`\n## ${heading}\n`);
  const [own = ''] = section.split('\n## ');
  const blocks = [...own.matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, kind, block = '']) => (kind === language ? [block] : []));
  assert.notEqual(blocks.length, 0, heading);
  return blocks;
}

/** The commands below a heading of the page, or of another one. */
export function commandsOf(heading: string, page = 'docs/operating/users.md'): string {
  return blocksOf(heading, page).join('');
}

/** The first command within the text of a page that begins with these words. */
export function inlineCommand(words: string, page: string): string {
  const [, rest] = readSource(page).split(`\`${words} `);
  assert.ok(rest !== undefined, words);
  return `${words} ${rest.slice(0, rest.indexOf('`'))}`;
}

/** The keys that a command has shown last. */
export function keysIn(output: string): Keys {
  const lastOf = (name: string): string | undefined => [...output.matchAll(new RegExp(`"${name}": "(.*)"`, 'g'))].at(-1)?.[1];
  const token = lastOf('SessionToken');
  const keys = { access_key: lastOf('AccessKeyId') ?? '', secret_key: lastOf('SecretAccessKey') ?? '' };
  return token === undefined ? keys : { ...keys, session_token: token };
}

/** Settings of AWS's tools for a node, without any keys. */
export function awsSettings({ listen, cluster }: Omit<Reached, 'credentials'>): Readonly<Record<string, string>> {
  return {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_DEFAULT_REGION: cluster.region,
    AWS_ENDPOINT_URL: `http://${listen.s3}`,
  };
}

/** Runs commands as in one shell: variables stay. Without other keys or settings it runs as the root user. */
export function awsShell(
  folder: string,
  config: Reached,
): (commands: string, who?: Keys | Readonly<Record<string, string>>) => Promise<string> {
  return async (commands, who = config.credentials[0] ?? {}) => {
    const script = `set -eu\ntouch variables\n. ./variables\n${commands}\n(set | grep -E '^(old|arn|account|issuer)=' || true) > variables\n`;
    const keys = 'access_key' in who ? (who as Keys) : undefined;
    const env = {
      PATH: `${join(pythonFolder, 'bin')}:${process.env['PATH']}`,
      // The CLI caches temporary credentials there.
      HOME: folder,
      ...awsSettings(config),
      ...(keys === undefined ? who : { AWS_ACCESS_KEY_ID: keys.access_key, AWS_SECRET_ACCESS_KEY: keys.secret_key }),
      ...(keys?.session_token === undefined ? {} : { AWS_SESSION_TOKEN: keys.session_token }),
    };
    // Bash reads ~/.bashrc if its input is a socket, as here, and that file may put another `aws` on the path.
    const { code, stdout, stderr } = await runProgram('bash', { args: ['--norc', '-c', script], env, cwd: folder });
    assert.equal(code, 0, `${commands}\n${stdout}${stderr}`);
    return stdout;
  };
}

/** The response of all nodes to a request with these keys: `done`, or the name of the error. */
export async function answersOf(configs: readonly NodeConfig[], keys: Keys, request: Request): Promise<string> {
  const credentials = { accessKeyId: keys.access_key, secretAccessKey: keys.secret_key };
  const session = keys.session_token === undefined ? {} : { sessionToken: keys.session_token };
  const answers = configs.map(async (config) => {
    const client = clientOf(config, { credentials: { ...credentials, ...session } });
    const outcome = request(client).then(
      () => 'done',
      (error: Error) => error.name,
    );
    return await outcome.finally(() => client.destroy());
  });
  return [...new Set(await Promise.all(answers))].join(' and ');
}
