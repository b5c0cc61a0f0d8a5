/** The stages of a test run: what each one runs, and what it can run beside. */
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pythonEnvironment, RUFF } from './provision/python-clients.mjs';

const root = join(import.meta.dirname, '..');
const bin = (name: string): string => join(root, 'node_modules', '.bin', name);
const cargo = (verb: string, ...words: readonly string[]): readonly string[] => [
  'cargo',
  verb,
  '--manifest-path',
  'native/Cargo.toml',
  ...words,
];

export type Stage = {
  readonly name: string;
  /** `check` needs no server, `go` needs Go, `root` needs root; `asked` needs it too, and runs only when it is named. */
  readonly kind: 'check' | 'test' | 'go' | 'root' | 'asked';
  /** What computes all the time takes turns; what mostly waits for processes and clocks runs beside it. */
  readonly lane: 'computing' | 'waiting';
  /** Calls cargo; `npm start` in the cluster's tests does, and `npm pack` in those of the package. */
  readonly compiles?: true;
  readonly commands: readonly (readonly string[])[];
};

/** Test files that match a pattern, sorted, as arguments of the test runner. */
function nodeTests(pattern: string, atOnce = 1): readonly string[] {
  const files = globSync(pattern, { cwd: root }).toSorted();
  return [process.execPath, '--test', `--test-concurrency=${atOnce}`, '--test-timeout=600000', ...files];
}

/** Tests that start no process, on all processors; `no-processes.ts` holds them to that. */
function unitTests(): readonly string[] {
  const [node = '', ...words] = nodeTests('test/{native,node,operator}/**/!(*.process).test.ts', availableParallelism());
  return [node, '--import', './test/no-processes.ts', ...words];
}

/** The kernels of ARM processors, emulated. Rust's own linker and musl's start files: no cross compiler is needed. */
function kernelsOnArm(): readonly string[] {
  const target = 'aarch64-unknown-linux-musl';
  const settings = [`target.${target}.linker="rust-lld"`, `target.${target}.runner="qemu-aarch64-static"`];
  const crates = ['--package', 'openlake-erasure', '--package', 'openlake-checksum', '--features', 'openlake-erasure/shuffle'];
  return cargo('test', '--target', target, ...settings.flatMap((setting) => ['--config', setting]), ...crates, '--quiet');
}

const imageTests = ['test/kube/images.test.ts', 'test/kube/operator-image.test.ts'];

/** In the order in which a mistake is cheapest to find; of those that wait, the longest first. */
export const stages: readonly Stage[] = [
  {
    name: 'types',
    kind: 'check',
    lane: 'computing',
    // The second time as what an installed package runs, on older versions of Node too.
    commands: ['.', 'operator/cli/package.tsconfig.json'].map((project) => [bin('tsc'), '--noEmit', '-p', project]),
  },
  { name: 'lint', kind: 'check', lane: 'computing', commands: [[bin('oxlint'), '--type-aware', '--deny-warnings', '.']] },
  { name: 'format', kind: 'check', lane: 'computing', commands: [[bin('biome'), 'check', '.'], cargo('fmt', '--all', '--check')] },
  { name: 'dead code', kind: 'check', lane: 'computing', commands: [[bin('knip')]] },
  { name: 'architecture', kind: 'check', lane: 'computing', commands: [nodeTests('test/architecture/*.test.ts')] },
  { name: 'unit', kind: 'check', lane: 'computing', commands: [unitTests()] },
  {
    name: 'python lint',
    kind: 'test',
    lane: 'computing',
    commands: [[join(pythonEnvironment([RUFF]), 'bin/ruff'), 'check', '--no-cache', '.']],
  },
  {
    name: 'clippy',
    kind: 'test',
    lane: 'computing',
    compiles: true,
    commands: [cargo('clippy', '--workspace', '--all-targets', '--quiet', '--', '-D', 'warnings')],
  },
  {
    name: 'rust',
    kind: 'test',
    lane: 'computing',
    compiles: true,
    // The kernels that a build has to choose are tested too.
    commands: [cargo('test', '--workspace', '--quiet'), cargo('test', '--package', 'openlake-erasure', '--features', 'shuffle', '--quiet')],
  },
  { name: 'arm', kind: 'root', lane: 'computing', compiles: true, commands: [kernelsOnArm()] },
  {
    name: 'model',
    kind: 'test',
    lane: 'computing',
    compiles: true,
    commands: [
      ['cargo', 'fmt', '--manifest-path', 'test/model/Cargo.toml', '--check'],
      ['cargo', 'clippy', '--manifest-path', 'test/model/Cargo.toml', '--all-targets', '--quiet', '--', '-D', 'warnings'],
      ['cargo', 'test', '--manifest-path', 'test/model/Cargo.toml', '--quiet'],
    ],
  },
  { name: 'faults', kind: 'root', lane: 'waiting', commands: [[process.execPath, 'test/faults/run.ts']] },
  { name: 'cluster', kind: 'test', lane: 'waiting', compiles: true, commands: [nodeTests('test/cluster/**/*.test.ts', 2)] },
  { name: 'clients', kind: 'test', lane: 'waiting', commands: [nodeTests('test/clients/*.test.ts')] },
  { name: 'rdma', kind: 'test', lane: 'waiting', commands: [nodeTests('test/rdma/*.test.ts')] },
  { name: 'verbs', kind: 'asked', lane: 'waiting', commands: [nodeTests('test/rdma/machine/*.test.ts')] },
  { name: 'conformance', kind: 'go', lane: 'waiting', commands: [nodeTests('test/conformance/*.test.ts')] },
  {
    name: 'all clients',
    kind: 'asked',
    lane: 'waiting',
    commands: [['env', 'OPENLAKE_CLIENTS=all', ...nodeTests('test/clients/*.test.ts')]],
  },
  { name: 'package', kind: 'test', lane: 'waiting', compiles: true, commands: [nodeTests('test/package/*.test.ts')] },
  { name: 'kube', kind: 'root', lane: 'waiting', commands: [[process.execPath, 'test/kube/run.ts']] },
  // Builds need the package registries, so these stay in this machine's network.
  {
    name: 'images',
    kind: 'root',
    lane: 'waiting',
    commands: [[process.execPath, '--test', '--test-isolation=none', ...imageTests]],
  },
  {
    name: 'drive',
    kind: 'root',
    lane: 'waiting',
    compiles: true,
    // Built first, as it may have to wait for the other builds; with the features of all crates, so that it shares what those compile.
    commands: [cargo('build', '--workspace', '--example', 'torture', '--quiet'), nodeTests('test/drive/*.test.ts')],
  },
  // Of the tests on real nodes the one that a newcomer's first hour hangs on; `nodes` runs them all.
  {
    name: 'start page',
    kind: 'root',
    lane: 'waiting',
    commands: [[process.execPath, 'test/nodes/run.ts', 'start-page']],
  },
  { name: 'upgrade', kind: 'asked', lane: 'waiting', commands: [nodeTests('test/upgrade/*.test.ts')] },
  { name: 'nodes', kind: 'asked', lane: 'waiting', commands: [[process.execPath, 'test/nodes/run.ts']] },
  { name: 'process', kind: 'test', lane: 'waiting', commands: [nodeTests('test/{native,node,operator}/**/*.process.test.ts')] },
];

/** The stages that the words of a command line ask for: `check`, `core`, names of stages, or nothing for all. */
export function wantedStages(names: readonly string[]): readonly Stage[] {
  const isWanted = (stage: Stage): boolean =>
    (names.length === 0 && stage.kind !== 'asked') ||
    names.includes(stage.name) ||
    (names.includes('check') && stage.kind === 'check') ||
    (names.includes('core') && (stage.kind === 'check' || stage.kind === 'test'));
  return stages.filter(isWanted);
}
