/**
 * When each job runs. `npm test` has what needs only Node and Rust. CI then runs the system tests: those of `EVERY_SYSTEM_RUN`, and some
 * shares of the rest (shares.ts). What CI never runs is the release gate.
 */
import type { NeedName } from './provision/needs.mjs';
import type { Job } from './runner/job.ts';
import { shareOf } from './shares.ts';

const testFiles = (folder: string, ...names: readonly string[]): readonly string[] => names.map((name) => `test/${folder}/${name}.test.ts`);
const simulations = (...names: readonly string[]): readonly string[] => names.map((name) => `native/simulation/tests/${name}.rs`);
const processes = (folder: string, ...names: readonly string[]): readonly string[] =>
  testFiles(folder, ...names.map((name) => `${name}.process`));

/** Besides the checks and the stages `unit`, `runner` and `rust`. */
const QUICK = testFiles('cluster', 's3/javascript-sdk');

/** Each area once on real processes. None of these may need a program other than Node. */
const STANDARD = [
  'seeds that have failed',
  ...testFiles('simulation', 'seeds'),
  ...processes('node/cli', 'bench-checkpoint', 'bench-ranges', 'bench-rates', 'openlake', 'serve'),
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

/** Besides the new seeds: the pool change, one test of the operator, and what needs another tool or a compilation of its own. */
const EVERY_SYSTEM_RUN = [
  ...testFiles('cluster', 'availability/pools'),
  ...testFiles('kube', 'whole-path'),
  'ruff',
  'ruff format',
  'mypy',
  'shellcheck',
  'actionlint',
  'clippy and addon types',
  'clippy for the model',
  'test/model',
  'native/drive/src/lib.rs',
  'native/drive/tests/memory.rs',
];

/** Rust tests that take a minute, root or libfabric. */
const ROTATING_RUST = [
  ...simulations('cache_buckets', 'features', 'full_drives', 'hot_key', 'linked_buckets', 'rebalancing', 'seeds', 'unavailable_set'),
  ...simulations('mutations', 'drive_mutations', 'rebalancing_mutations', 'reference_full'),
  'native/drive/tests/raw_device.rs',
  'native/fabric/tests/peers.rs',
  'native/fabric/tests/regions.rs',
  'shuffle kernels',
];

/** Every name that this file mentions, for the test that each is a job. */
export const NAMED_JOBS: readonly string[] = [...QUICK, ...STANDARD, ...EVERY_SYSTEM_RUN, ...ROTATING_RUST];

const TOO_SLOW_FOR_CI: readonly NeedName[] = ['images', 'virtual machine', 'gitops tools'];

export function suiteOf(job: Omit<Job, 'suite'>): Pick<Job, 'suite' | 'share'> {
  const { name, stage, needs = [] } = job;
  if (needs.some((need) => TOO_SLOW_FOR_CI.includes(need)) || /^long search | for a release$/.test(name)) return { suite: 'release-gate' };
  if (EVERY_SYSTEM_RUN.includes(name) || name.startsWith('new seeds ')) return { suite: 'system' };
  if (STANDARD.includes(name)) return { suite: 'standard' };
  const isQuick = job.isCheck === true || ['unit', 'runner', 'rust'].includes(stage) || QUICK.includes(name);
  if (!isQuick || ROTATING_RUST.includes(name)) return { suite: 'system', share: shareOf(job) };
  return { suite: name.startsWith('native/simulation/tests/') ? 'standard' : 'quick' };
}
