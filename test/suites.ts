/**
 * When each job runs. `npm test` has what needs only Node and Rust. CI then runs the system tests: those of `EVERY_SYSTEM_RUN`, and one of
 * six shares of the rest. What CI never runs is the release gate.
 */
import { hash } from 'node:crypto';
import type { NeedName } from './provision/needs.mjs';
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
  'seeds that have failed',
  ...testFiles('simulation', 'seeds'),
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

/** Besides the new seeds: the pool change, the upgrade, more linters, and one test each of the operator, Python, console, faults and drives. */
const EVERY_SYSTEM_RUN = [
  ...testFiles('cluster', 'availability/pools'),
  ...testFiles('upgrade', 'rolling-upgrade'),
  ...testFiles('kube', 'whole-path'),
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
  ...simulations('mutations', 'drive_mutations', 'rebalancing_mutations'),
  'native/drive/tests/raw_device.rs',
  'native/fabric/tests/peers.rs',
  'native/fabric/tests/regions.rs',
  'shuffle kernels',
];

/** Every name that this file mentions, for the test that each is a job. */
export const NAMED_JOBS: readonly string[] = [...QUICK, ...STANDARD, ...EVERY_SYSTEM_RUN, ...ROTATING_RUST];

const TOO_SLOW_FOR_CI: readonly NeedName[] = ['images', 'virtual machine', 'older releases'];

/** Jobs with a slow installation in common are in one share, so that a run installs only its own. */
const SHARE_BY_NEED: Readonly<Partial<Record<NeedName, number>>> = {
  'inference engines': 1,
  dex: 2,
  'training frameworks': 2,
  'conformance suite': 3,
  's3 clients': 3,
  'large s3 clients': 4,
  minio: 5,
  'bench client': 5,
  'cert-manager': 6,
};

/** By its name, so that a job keeps its share when others are added. */
function shareOf({ name, needs = [] }: Pick<Job, 'name' | 'needs'>): number {
  return needs.map((need) => SHARE_BY_NEED[need]).findLast(Boolean) ?? 1 + (hash('sha256', name, 'buffer').readUInt8() % SHARES);
}

export function suiteOf(job: Omit<Job, 'suite'>): Pick<Job, 'suite' | 'share'> {
  const { name, stage, needs = [] } = job;
  if (needs.some((need) => TOO_SLOW_FOR_CI.includes(need)) || name.startsWith('long search ')) return { suite: 'release-gate' };
  if (EVERY_SYSTEM_RUN.includes(name) || name.startsWith('new seeds ')) return { suite: 'system' };
  if (STANDARD.includes(name)) return { suite: 'standard' };
  const isQuick = job.isCheck === true || ['unit', 'runner', 'rust'].includes(stage) || QUICK.includes(name);
  if (!isQuick || ROTATING_RUST.includes(name)) return { suite: 'system', share: shareOf(job) };
  return { suite: name.startsWith('native/simulation/tests/') ? 'standard' : 'quick' };
}
