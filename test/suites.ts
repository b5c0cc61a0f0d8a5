/**
 * When each job runs. `npm test` has what needs only Node and Rust. CI then runs the system tests: those of `EVERY_SYSTEM_RUN`, and one of
 * four shares of the rest. Only what needs an image build or a virtual machine is left to `npm run test:all`.
 */
import { hash } from 'node:crypto';
import { type Job, SHARES } from './runner/job.ts';

const testFiles = (folder: string, ...names: readonly string[]): readonly string[] => names.map((name) => `test/${folder}/${name}.test.ts`);
const simulations = (...names: readonly string[]): readonly string[] => names.map((name) => `native/simulation/tests/${name}.rs`);
const processes = (folder: string, ...names: readonly string[]): readonly string[] =>
  testFiles(folder, ...names.map((name) => `${name}.process`));

/** Besides the checks and the stages `unit`, `runner` and `rust`. */
const QUICK = ['clippy and addon types', ...testFiles('cluster', 's3/javascript-sdk')];

/** Each area once on real processes. None of these may need a program other than Node. */
const STANDARD = [
  'test/model',
  ...processes('node/cli', 'bench-checkpoint', 'bench-rates', 'openlake', 'serve'),
  ...processes('node/engine', 'access', 'error-codes', 'queue'),
  ...processes('node', 'iam/authorization', 'iam/sessions', 'policy/decisions'),
  ...processes('node', 's3/forbidden-deletes', 's3/log-targets', 'main/faults', 'main/lost-core', 'main/listeners/console-listener'),
  ...processes('operator', 'local/pods/supervised-pod', 'local/terminal-text', 'tenants/moved-bucket', 'version'),
  ...testFiles(
    'cluster',
    's3/object-lock',
    'authorization/bucket-policy',
    'authorization/condition-keys',
    'identities/revoked-keys',
    'cache/cache-objects',
  ),
  ...testFiles('cluster', 'encryption/encryption', 'storage/lost-index', 'availability/late-node', 'cluster-api'),
  ...testFiles('linked', 'modes'),
];

/** The pool change, the upgrade, the planted bugs, the operator, more linters, and one test each of Python, console, faults and drives. */
const EVERY_SYSTEM_RUN = [
  ...testFiles('cluster', 'availability/pools'),
  ...testFiles('upgrade', 'rolling-upgrade'),
  ...simulations('mutations', 'drive_mutations', 'rebalancing_mutations'),
  'simulation with new seeds',
  ...testFiles('kube', 'whole-path', 'rollout', 'membership/pools'),
  'ruff',
  'mypy',
  'shellcheck',
  'actionlint',
  'clippy for the Python extension',
  'clippy for the model',
  'native/python/tests/test_objects.py',
  ...testFiles('console', 'session'),
  ...testFiles('faults', 'healing'),
  ...testFiles('drive', 'kill'),
];

/** Rust tests that take a minute, root or libfabric. */
const ROTATING_RUST = [
  ...simulations('cache_buckets', 'features', 'full_drives', 'hot_key', 'rebalancing', 'seeds', 'unavailable_set'),
  'native/drive/tests/raw_device.rs',
  'native/fabric/tests/peers.rs',
  'native/fabric/tests/regions.rs',
  'shuffle kernels',
];

/** Every name that this file mentions, for the test that each is a job. */
export const NAMED_JOBS: readonly string[] = [...QUICK, ...STANDARD, ...EVERY_SYSTEM_RUN, ...ROTATING_RUST];

/** Jobs with a slow installation in common are in one share, so that a run installs only its own. */
const SHARE_BY_NEED: Readonly<Record<string, number>> = {
  'inference engines': 1,
  dex: 2,
  'conformance suite': 2,
  's3 clients': 2,
  'large s3 clients': 3,
  minio: 3,
  'cert-manager': 4,
  'bench client': 4,
};

/** By its name, so that a job keeps its share when others are added. */
function shareOf({ name, needs = [] }: Pick<Job, 'name' | 'needs'>): number {
  return needs.map((need) => SHARE_BY_NEED[need]).findLast(Boolean) ?? 1 + (hash('sha256', name, 'buffer').readUInt8() % SHARES);
}

export function suiteOf(job: Omit<Job, 'suite'>): Pick<Job, 'suite' | 'share'> {
  const { name, stage, needs = [] } = job;
  if (needs.includes('images') || needs.includes('virtual machine')) return { suite: 'all' };
  if (EVERY_SYSTEM_RUN.includes(name)) return { suite: 'system' };
  if (STANDARD.includes(name)) return { suite: 'standard' };
  const isQuick = job.isCheck === true || ['unit', 'runner', 'rust'].includes(stage) || QUICK.includes(name);
  if (!isQuick || ROTATING_RUST.includes(name)) return { suite: 'system', share: shareOf(job) };
  return { suite: name.startsWith('native/simulation/tests/') ? 'standard' : 'quick' };
}
