/**
 * The shares of the system tests: which jobs each has, and which folders it tests. Each must take under 45 CPU minutes with its
 * installations, because CI runs a share whole once it has started it.
 */
import type { Job } from './runner/job.ts';

export type Share = {
  readonly name: string;
  /** Git pathspecs. The files of its jobs count too. */
  readonly folders: readonly string[];
};

const below = (parent: string, ...names: readonly string[]): readonly string[] => names.map((name) => `${parent}/${name}`);
const inPackage = (...names: readonly string[]): readonly string[] => below('native/python/python/openlake', ...names);
/** Only the operator uses it. */
const STATEMENTS = 'node/policy/json-statements.ts';

/** `--share` also takes their positions, from 1, so append new ones. */
export const SHARES = [
  { name: 'python', folders: below('native', 'python', 'client') },
  { name: 'kube', folders: below('operator', 'api', 'apply', 'desired', 'kube', 'main', 'main.ts', 'observe', 'plan') },
  {
    name: 'clients',
    folders: [
      ...below('native', 'arena', 'direct', 'fabric', 'http', 'object/src/read'),
      ...below('node', 'rdma', 's3', 'xml'),
      'test/clients',
      'test/conformance',
    ],
  },
  {
    name: 'cluster',
    folders: [
      'node',
      ':!node/console/app',
      `:!${STATEMENTS}`,
      ...below('native', 'addon', 'folder', 'http', 'node', 'object', 'policy', 'qos'),
    ],
  },
  {
    name: 'release-build',
    folders: [
      ...below('native', 'Cargo.*', 'bench', 'codec', 'drive', 'object', 'peer', 'simulation'),
      ...below('test', 'model', 'package', 'upgrade'),
      'package.json',
    ],
  },
  {
    name: 'faults',
    folders: [
      ...below('native', 'drive', 'encryption', 'io', 'peer', 'tls'),
      ...below('node', 'console', 'iam', 'identity', 'kms', 'tls'),
      ...below('operator', 'cli', 'local'),
    ],
  },
  { name: 'torch', folders: inPackage('torch', 'lightning.py', 'trainer.py', 'transformers.py', '_model*', '_pretrained*', '_publish') },
  {
    name: 'engines',
    folders: [...inPackage('*vllm*', 'lmcache*', 'sglang*', '_kv', '_blocks.py', '_engine_*'), 'native/python/tests/engines'],
  },
  { name: 'tenants', folders: ['operator/tenants', STATEMENTS, 'crds', 'helm', 'docs/start.md'] },
  { name: 'linked', folders: [...below('native', 'remote', 'object/src/link'), 'node/remote', 'test/linked'] },
  { name: 'platforms', folders: [...below('native', 'Cargo.*', 'checksum', 'erasure', 'io'), 'test/macos', 'helm/release/binaries.ts'] },
  { name: 'mountpoint', folders: ['docs/operating/mountpoint.md', 'test/clients/mounted-cluster.ts', 'test/provision/mount*'] },
] as const satisfies readonly Share[];

export type ShareName = (typeof SHARES)[number]['name'];

/** By the name of a job; the first match counts. */
const SHARE_BY_NAME: readonly (readonly [RegExp, ShareName])[] = [
  [/^native\/python\/tests\/(engines\/|released .* engines$)/, 'engines'],
  [/^native\/python\/tests\/(torch\/|released .* torch$)/, 'torch'],
  [/^native\/python\/|^mypy$|Python extension$/, 'python'],
  [
    /^test\/(operator\/tenants\/|kube\/(chart\/|tls\/|(console|linked-buckets|plugin|restore|team-changes|teams|tenants|\w+-pages?)\.))/,
    'tenants',
  ],
  [/^test\/kube\//, 'kube'],
  [/^test\/linked\/|\/(linked_buckets|features)\.rs$/, 'linked'],
  [/macOS$|^ARM |^shuffle /, 'platforms'],
  [/^test\/clients\/mountpoint\./, 'mountpoint'],
  [/^test\/(clients|conformance|rdma)\/|^native\/fabric\/|\/unavailable_set\.rs$/, 'clients'],
  [/^test\/(node|cluster)\/(?!identities\/|encryption\/)/, 'cluster'],
  [/^test\/(console|faults|drive|operator|cluster\/identities|cluster\/encryption)\//, 'faults'],
];

/** The share with the release build also has the jobs that match no name, such as the long simulations. */
export function shareOf({ name, needs = [] }: Pick<Job, 'name' | 'needs'>): ShareName {
  const named = needs.includes('data plane') ? undefined : SHARE_BY_NAME.find(([pattern]) => pattern.test(name));
  return named?.[1] ?? 'release-build';
}

/** The share that a word of `--share` means: a name or a position. */
export function findShare(word: string): ShareName | undefined {
  return SHARES.find(({ name }, index) => word === name || word === String(index + 1))?.name;
}

/** The shares, each with the files of its jobs among its folders. */
export function sharesWithTests(jobs: readonly Job[]): readonly Share[] {
  const files = (name: string): readonly string[] =>
    jobs.flatMap((job) => (job.share === name && job.name.includes('/') ? [job.name] : []));
  return SHARES.map(({ name, folders }) => ({ name, folders: [...folders, ...files(name)] }));
}
