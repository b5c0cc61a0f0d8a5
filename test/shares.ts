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
  {
    name: 'kube',
    folders: [...below('operator', 'api', 'apply', 'desired', 'kube', 'main', 'main.ts', 'observe', 'plan'), 'test/kube', 'test/operator'],
  },
  {
    name: 'clients',
    folders: [
      ...below('native', 'arena', 'direct', 'fabric', 'http', 'object/src/read'),
      ...below('node', 'rdma', 's3', 'xml'),
      ...below('test', 'clients', 'conformance', 'rdma'),
    ],
  },
  {
    name: 'cluster',
    folders: [
      'node',
      ':!node/console/app',
      `:!${STATEMENTS}`,
      ...below('native', 'addon', 'folder', 'http', 'node', 'object', 'policy', 'qos'),
      ...below('test', 'certificate*', 'cluster', 'fixtures/old-data', 'node'),
    ],
  },
  {
    name: 'release-build',
    folders: [
      ...below('native', '*.mjs', 'Cargo.*', 'bench', 'codec', 'drive', 'object', 'peer', 'simulation'),
      ...below('test', 'bench', 'fixtures/old-data', 'model', 'native', 'package', 'simulation', 'upgrade'),
      'package*.json',
    ],
  },
  {
    name: 'faults',
    folders: [
      ...below('native', 'drive', 'encryption', 'io', 'peer', 'tls'),
      ...below('node', 'console', 'iam', 'identity', 'kms', 'tls'),
      ...below('operator', 'cli', 'local'),
      ...below('test', 'certificate*', 'console', 'drive', 'faults', 'operator'),
    ],
  },
  {
    name: 'torch',
    folders: [
      ...inPackage('torch', 'lightning.py', 'trainer.py', 'transformers.py', '_model*', '_pretrained*', '_publish'),
      ...inPackage('_internals.py', '_invalidated_files.py', '_conditional.py', '_versions*', '_weight_names.py', '_write_quorum.py'),
      'native/python/tests/torch',
      ...below('test', 'fixtures/old-folders.tar.xz', 'fixtures/old-data/*-wide.*', 'gpu'),
    ],
  },
  {
    name: 'engines',
    folders: [
      ...inPackage('*vllm*', 'lmcache*', 'sglang*', '_connector', '_kv', '_blocks.py', '_engine_*'),
      ...inPackage('_internals.py', '_model_files.py', '_model_mirror.py', '_weight_names.py'),
      ...inPackage('torch/_iterate.py', 'torch/_load.py', 'torch/_reloading.py', 'torch/_selection.py'),
      'native/python/tests/engines',
    ],
  },
  {
    name: 'tenants',
    folders: ['operator/tenants', STATEMENTS, 'crds', 'helm', 'docs/start.md', 'test/fixtures/chart', 'test/kube/chart*'],
  },
  {
    name: 'linked',
    folders: [
      ...below('native', 'remote', 'object/src/link*', 'object/src/metadata/link_mark.rs'),
      ...below('native', 'addon/src/engine/links.rs', 'addon/src/link_status.rs', 'node/src/control/remotes.rs'),
      ...below('native/simulation', 'src/linked*', 'src/remote*', 'tests/linked_buckets*'),
      ...below('node', 'remote', 'admin/link*', 'cli/remote*', 'client/link-*', 'config/remote*', 'engine/links.ts', 'text/link-*'),
      ...below('node', 'cluster-api/bucket-links.ts', 's3/access/link-*', 's3/settings/remote.ts'),
      'test/linked',
    ],
  },
  { name: 'platforms', folders: [...below('native', 'Cargo.*', 'checksum', 'erasure', 'io'), 'test/macos', 'helm/release/binaries.ts'] },
  { name: 'mountpoint', folders: ['docs/operating/mountpoint.md', 'test/clients/mounted-cluster.ts', 'test/provision/mount*'] },
] as const satisfies readonly Share[];

/** Git pathspecs of what needs no share. A test fails for any other file that is in none. */
export const OUTSIDE_OF_SHARES: readonly string[] = [
  // Pages, and the settings of the checks.
  'docs',
  '*.md',
  'LICENSE',
  '.*',
  'tsconfig.json',
  'native/rustfmt.toml',
  // Every run of CI uses or tests these.
  ...below('test', 'architecture', 'fixtures', 'lint', 'provision', 'runner', 'support', 'run.ts', 'shares.ts', 'stages.ts', 'suites.ts'),
  // Only the release gate does.
  'Dockerfile.*',
  ...below('test', 'gitops', 'nodes', 'release'),
];

export type ShareName = (typeof SHARES)[number]['name'];

/** By the name of a job; the first match counts. */
const SHARE_BY_NAME: readonly (readonly [RegExp, ShareName])[] = [
  [/^native\/python\/tests\/engines\//, 'engines'],
  [/^native\/python\/tests\/(torch\/|gpu$)|^test\/gpu\//, 'torch'],
  [/^native\/python\/|Python extension$/, 'python'],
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
