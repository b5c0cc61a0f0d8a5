/**
 * Runs a program as the `args` of the Job in docs/operating/resources.md, with nothing of this machine's environment. A folder stands in for
 * the container's /etc, so that it needs no privileges. test/kube/start-page.test.ts runs the same Job with real mounts.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { V1Job, V1PodSpec } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { dataOf } from '../../operator/tenants/user/keys-secret.ts';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { blocksOf } from '../cluster/users-page.ts';

type Texts = Readonly<Record<string, string>>;

export type Place = {
  /** The working directory. The container's files are in its folder `image`. */
  readonly folder: string;
  /** The image's files below /etc, by path. */
  readonly files: Texts;
  readonly secret: Texts;
  /** The image's variables. */
  readonly env?: Texts;
  /** Shell commands to run in the container before the program. */
  readonly before?: string;
};

const job = parse(blocksOf('Give a team a bucket', 'docs/operating/resources.md', 'yaml').at(-1) ?? '') as V1Job;
export const MANUAL_POD: V1PodSpec = job.spec?.template.spec ?? assert.fail('the manual has no Job');

const QUIET = { AWS_EC2_METADATA_DISABLED: 'true', DO_NOT_TRACK: '1' };

/** The Secret that the operator would write for the endpoint and the keys in `env`. */
export function secretFor(env: Texts, caBundle: string | undefined): Texts {
  const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretKey = '', AWS_ENDPOINT_URL: endpoint = '' } = env;
  return dataOf({ accessKeyId, secretKey, endpoint, region: env['AWS_REGION'] ?? '', rotation: '', caBundle });
}

export function runInPod(args: readonly string[], { folder, files, secret, env = {}, before = '' }: Place): Promise<Finished> {
  const container = MANUAL_POD.containers[0] ?? assert.fail('no container');
  const inImage = (text: string): string => text.replaceAll('/etc/', `${join(folder, 'image')}/etc/`);
  const place = (file: string, text: string): void => {
    mkdirSync(dirname(inImage(file)), { recursive: true });
    writeFileSync(inImage(file), text);
  };
  for (const [file, text] of Object.entries(files)) place(file, text);
  for (const { name, mountPath } of container.volumeMounts ?? []) {
    mkdirSync(inImage(mountPath), { recursive: true });
    const isSecret = MANUAL_POD.volumes?.find((volume) => volume.name === name)?.secret !== undefined;
    if (isSecret) for (const [key, text] of Object.entries(secret)) place(join(mountPath, key), text);
  }

  const variables: Record<string, string> = { PATH: process.env['PATH'] ?? '', HOME: folder, TMPDIR: folder, ...QUIET, ...env };
  if (container.envFrom !== undefined) Object.assign(variables, secret);
  for (const { name, value, valueFrom } of container.env ?? []) {
    const found = value ?? secret[valueFrom?.secretKeyRef?.key ?? ''];
    if (found === undefined) assert.ok(valueFrom?.secretKeyRef?.optional, `the pod does not start without a value for ${name}`);
    else variables[name] = inImage(found);
  }
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  const program = before === '' ? args : ['sh', '-ec', `${inImage(before)}exec "$@"`, 'sh', ...args];
  return runProgram('env', { args: ['-i', ...assignments, ...(container.command ?? []).map(inImage), ...program], cwd: folder });
}
