/** Every job of a test run, by stage: its command, its needs, and the smallest suite that includes it. */
import { basename, join } from 'node:path';
import { readSource, root, sourceFiles } from './architecture/sources.ts';
import { cpuEngineFolder } from './provision/cpu-engine.mjs';
import { enginesFolder } from './provision/inference-engines.mjs';
import { isInstalled } from './provision/machine.mjs';
import { pythonEnvironment, RUFF } from './provision/python-clients.mjs';
import { packageFolder, packagePython } from './provision/python-package.mjs';
import { rustTestExecutable, rustTestModules, rustTestTargets } from './provision/rust-tests.mjs';
import { frameworksFolder } from './provision/training-frameworks.mjs';
import type { Job, Suite } from './runner/job.ts';

type Stage = Omit<Job, 'name' | 'command'>;

const onlyInAll = (folder: string, names: readonly string[]): Readonly<Record<string, Suite>> =>
  Object.fromEntries(names.map((name) => [`test/${folder}/${name}.test.ts`, 'all']));

/** Jobs whose suite differs from that of their stage. A job that makes a suite exceed its time budget moves to the next one. */
export const SUITE_OVERRIDES: Readonly<Record<string, Suite>> = {
  'test/cluster/s3/javascript-sdk.test.ts': 'quick',
  'native/simulation/tests/features.rs': 'all',
  'native/simulation/tests/mutations.rs': 'all',
  'native/simulation/tests/unavailable_set.rs': 'all',
  'native/python/tests/torch/test_processes.py': 'all',
  'ARM kernels': 'all',
  ...onlyInAll('cluster', [
    'broken-files',
    'cache/cache-growth',
    'cache/cache-hit-ratio',
    'cache/cache-space',
    'encryption/encryption-keys',
    'encryption/encryption-policy',
    'load',
    'identities/many-identities',
    'storage/old-drives-move',
    'availability/outages',
    'encryption/peer-tls',
    'availability/pools',
    'storage/reclaimed-space',
    'identities/secret-rotation',
    'storage/shared-shards',
    'identities/user-command',
  ]),
  ...onlyInAll('kube', [
    'begin-and-end',
    'beside-jobs',
    'chaos',
    'membership/eligibility',
    'chart/helm-path',
    'membership/missing-pods',
    'odd-orders',
    'pod-roles',
    'membership/pools',
    'membership/replace-node',
    'rollout',
    'tls/s3-tls',
    'tenants',
    'membership/write-off',
  ]),
  ...onlyInAll('faults', ['availability', 'cache-partition', 'crowds', 'stopped-node', 'storm', 'wrong-drives']),
  ...onlyInAll('node/main', ['hosts/host-pools.process', 'hosts/replaced-hosts.process']),
  ...onlyInAll('bench', ['memory.process']),
  ...onlyInAll('clients', ['served-folder']),
  ...onlyInAll('rdma', ['windows']),
  ...onlyInAll('console', ['large-bucket']),
  ...onlyInAll('drive', ['lacking-drives']),
};

const testFiles = sourceFiles(/^test\/.*\.test\.ts$/);
const bin = (name: string): string => join(root, 'node_modules', '.bin', name);
const cargo = (verb: string, ...words: readonly string[]): readonly string[] => [
  'cargo',
  verb,
  '--manifest-path',
  'native/Cargo.toml',
  ...words,
];
const model = (verb: string, ...words: readonly string[]): readonly string[] => [
  'cargo',
  verb,
  '--manifest-path',
  'test/model/Cargo.toml',
  ...words,
];
const CLIPPY = ['--all-targets', '--quiet', '--', '-D', 'warnings'];

/** Jobs of a stage with the given commands, by name. */
function commands(stage: Stage, named: Readonly<Record<string, readonly string[]>>): readonly Job[] {
  return Object.entries(named).map(([name, command]) => ({ ...stage, name, command }));
}

/** The command that runs a TypeScript test file. */
export function nodeTest(path: string, options: readonly string[] = []): readonly string[] {
  const reporters = ['spec', './test/runner/skip-reporter.ts'].flatMap((name) => [
    `--test-reporter=${name}`,
    '--test-reporter-destination=stdout',
  ]);
  const seeded = readSource(path).includes("'fast-check'") ? ['--import', './test/support/seed-properties.ts'] : [];
  return [process.execPath, ...seeded, ...options, '--test', ...reporters, path];
}

/** One job for each test file that matches. */
function files(stage: Stage, pattern: RegExp, command: (path: string) => readonly string[] = nodeTest): readonly Job[] {
  const paths = testFiles.filter((path) => pattern.test(path));
  return commands(stage, Object.fromEntries(paths.map((path) => [path, command(path)])));
}

const check = (stage: string): Stage => ({ stage, suite: 'quick', isCheck: true, usesAllCores: true });

function checks(): readonly Job[] {
  return [
    ...commands(check('types'), {
      tsc: [bin('tsc'), '--noEmit', '-p', '.'],
      'tsc for the console': [bin('tsc'), '--noEmit', '-p', 'node/console/app'],
      // As an installed package runs, on older versions of Node too.
      'tsc for the package': [bin('tsc'), '--noEmit', '-p', 'operator/cli/package.tsconfig.json'],
    }),
    ...commands(check('lint'), { oxlint: [bin('oxlint'), '--type-aware', '--deny-warnings', '.'] }),
    ...commands(check('format'), { biome: [bin('biome'), 'check', '.'] }),
    ...commands(
      { ...check('format'), needs: ['crates'] },
      { rustfmt: cargo('fmt', '--all', '--check'), 'rustfmt for the model': model('fmt', '--check') },
    ),
    ...commands(check('dead code'), { knip: [bin('knip')] }),
    ...files({ ...check('architecture'), usesAllCores: false }, /^test\/architecture\//),
  ];
}

/** The SIMD kernels for ARM, emulated. Rust's own linker and musl's start files make a cross compiler unnecessary. */
function armKernels(): readonly string[] {
  const target = 'aarch64-unknown-linux-musl';
  const settings = [`target.${target}.linker="rust-lld"`, `target.${target}.runner="qemu-aarch64-static"`];
  const crates = ['--package', 'openlake-erasure', '--package', 'openlake-checksum', '--features', 'openlake-erasure/shuffle'];
  return cargo('test', '--target', target, ...settings.flatMap((setting) => ['--config', setting]), ...crates, '--no-fail-fast');
}

/** There is no Apple SDK here, so the build scripts that compile C are replaced. Cargo knows them by the `links` names of their crates. */
function checkForMacos(): readonly string[] {
  const target = 'aarch64-apple-darwin';
  const settings = ['ring_core_0_17_14_.rustc-link-lib=[]', 'mimalloc.rustc-link-lib=[]', 'rustflags=["-Dwarnings"]'];
  return cargo(
    'check',
    '--workspace',
    '--target',
    target,
    '--quiet',
    ...settings.flatMap((setting) => ['--config', `target.${target}.${setting}`]),
  );
}

const withCargo = (name: string, suite: Suite, ...needs: NonNullable<Job['needs']>): Stage => ({
  stage: name,
  suite,
  usesAllCores: true,
  needs: ['crates', ...needs],
});

/** Jobs that call a compiler themselves. */
function compiling(): readonly Job[] {
  return [
    ...commands(withCargo('clippy', 'quick'), {
      // Compiling the addon also yields its declarations, which must match the generated types.
      'clippy and addon types': [
        process.execPath,
        'test/architecture/addon-types.ts',
        '--check',
        ...cargo('clippy', '--workspace', ...CLIPPY),
      ],
    }),
    ...commands(withCargo('clippy', 'standard', 'python'), {
      'clippy for the Python extension': cargo('clippy', '--package', 'openlake-python', '--features', 'extension', ...CLIPPY),
    }),
    ...commands(withCargo('rust', 'standard'), {
      'shuffle kernels': cargo('test', '--package', 'openlake-erasure', '--features', 'shuffle', '--no-fail-fast'),
    }),
    ...commands(withCargo('macos', 'standard', 'macos target'), { 'cargo check for macOS': checkForMacos() }),
    ...commands(withCargo('arm', 'standard', 'arm target'), { 'ARM kernels': armKernels() }),
    ...commands(withCargo('model', 'standard'), {
      'clippy for the model': model('clippy', ...CLIPPY),
      'test/model': model('test', '--no-fail-fast'),
    }),
  ];
}

const rustJob = (name: string, command: readonly string[]): Job => ({
  stage: 'rust',
  suite: name.startsWith('native/simulation/tests/') ? 'standard' : 'quick',
  needs: ['rust tests'],
  uses: ['libfabric'],
  name,
  folder: name.split('/').slice(0, 2).join('/'),
  command,
});

/** One job for each test executable of the workspace, or for each of its files. */
function rustTests(): readonly Job[] {
  // Without cargo, one job stands in for all, so that they are reported as skipped.
  return (isInstalled('cargo') ? rustTestTargets() : ['native']).flatMap((source) => {
    const [executable, modules] = [rustTestExecutable(source), rustTestModules(source)];
    if (modules.length === 0) return [rustJob(source, [executable, '--test-threads=1'])];
    return modules.map((path) =>
      rustJob(path, [process.execPath, join(root, 'test/runner/rust-module.ts'), executable, basename(path, '.rs')]),
    );
  });
}

const withNodes = (name: string, suite: Suite, ...needs: NonNullable<Job['needs']>): Stage => ({
  stage: name,
  suite,
  needs: [...needs, 'data plane', 'openssl'],
});

const allClients = (path: string): readonly string[] => ['env', 'OPENLAKE_CLIENTS=all', ...nodeTest(path)];

const onRealNodes = (path: string, ...more: readonly string[]): readonly string[] => [
  process.execPath,
  'test/nodes/run.ts',
  ...nodeTest(path, ['--test-isolation=none']),
  ...more,
];

/** Tests that start storage nodes. */
function systemTests(): readonly Job[] {
  const nodes = {
    ...withNodes('nodes', 'all', 'root', 'python', 'kubernetes add-ons', 'cert-manager', 'images', 'kubelet'),
    usesAllCores: true,
  };
  // Some files install the operator themselves. The others share one cluster.
  const [shared = '', ...moreShared] = sourceFiles(/^test\/nodes\/(?!(start-page|single-node|spare-node|added-pool)\.).*\.test\.ts$/);
  const images = /^test\/kube\/(images|operator-image)\./;
  const certManager = /^test\/kube\/tls\/(peer-tls|s3-tls-default)\./;
  const kube = /^test\/kube\/(?!(images|operator-image|tls\/peer-tls|tls\/s3-tls-default)\.)/;
  const virtualMachines = /^test\/drive\/(debian-11|power-cut)\./;
  return [
    ...files(
      { ...withNodes('process', 'standard'), uses: ['vault', 'libfabric', 'command-line tools'] },
      /^test\/(bench|native|node|operator)\/.*\.process\.test/,
    ),
    ...files(
      { ...withNodes('cluster', 'standard', 'python', 'command-line tools'), uses: ['vault'] },
      /^test\/cluster\/(?!identities\/openid-provider\.)/,
    ),
    ...files(withNodes('cluster', 'all', 'python', 'dex'), /^test\/cluster\/identities\/openid-provider\./),
    ...files(withNodes('console', 'standard', 'chromium'), /^test\/console\/(?!oidc\.)/),
    ...files(withNodes('console', 'standard', 'chromium', 'dex'), /^test\/console\/oidc\./),
    ...files(withNodes('kube', 'standard', 'root', 'python', 'kubernetes', 'kubernetes add-ons'), kube),
    ...files(withNodes('kube', 'all', 'root', 'python', 'kubernetes', 'kubernetes add-ons', 'cert-manager'), certManager),
    ...files(withNodes('faults', 'standard', 'root', 'firewall'), /^test\/faults\//),
    ...files(withNodes('drive', 'standard', 'root', 'torture', 'block devices'), /^test\/drive\/(?!(debian-11|power-cut)\.)/),
    ...files(withNodes('drive', 'all', 'root', 'torture', 'block devices', 'virtual machine'), virtualMachines),
    ...files(withNodes('conformance', 'standard', 'conformance suite'), /^test\/conformance\//),
    ...files(withNodes('clients', 'standard', 's3 clients'), /^test\/clients\//),
    ...files(withNodes('rdma', 'standard', 'libfabric', 's3 clients'), /^test\/rdma\/[^/]+$/),
    ...files(withNodes('package', 'standard', 'npm cache'), /^test\/package\//),
    ...files(withNodes('upgrade', 'all', 'python', 'previous release'), /^test\/upgrade\//),
    ...files(withNodes('images', 'all', 'root', 'kubernetes', 'images', 'libfabric'), images),
    ...files(
      withNodes('verbs', 'all', 'root', 'libfabric', 's3 clients', 'python package', 'block devices', 'virtual machine', 'rdma kernel'),
      /^test\/rdma\/machine\//,
    ),
    ...files(withNodes('all clients', 'all', 'root', 's3 clients', 'large s3 clients'), /^test\/clients\//, allClients).map((job) => ({
      ...job,
      name: `${job.name} with all clients`,
    })),
    ...files(nodes, /^test\/nodes\/(start-page|single-node|spare-node|added-pool)\./, onRealNodes),
    ...commands(nodes, { 'test/nodes on one cluster': onRealNodes(shared, ...moreShared) }),
  ];
}

/** The Python package: its types, and a job for each test file. None may write into native/, whose content decides what is compiled. */
function pythonPackage(): readonly Job[] {
  const python = ['env', 'PYTHONDONTWRITEBYTECODE=1', `OPENLAKE_TEST_NODE=${process.execPath}`];
  const mypy = [packagePython, '-m', 'mypy', '--cache-dir=/dev/null', '--config-file=native/python/pyproject.toml'];
  const pytest = [packagePython, '-m', 'pytest', '-p', 'no:cacheprovider', '--tb=short'];
  const tests = (stage: Stage, pattern: RegExp, folders: readonly string[], ...variables: readonly string[]): readonly Job[] => {
    const command = [...python, ...variables, `PYTHONPATH=${folders.join(':')}`, ...pytest];
    return commands(stage, Object.fromEntries(sourceFiles(pattern).map((path) => [path, [...command, path]])));
  };
  return [
    ...commands({ stage: 'python', suite: 'standard', needs: ['python package'] }, { mypy: [...mypy, 'native/python/python/openlake'] }),
    ...tests(
      withNodes('python', 'standard', 'python package', 'language model', 'libfabric'),
      /^native\/python\/tests\/(?!engines\/|torch\/test_frameworks)(\w+\/)?test_\w+\.py$/,
      [packageFolder],
    ),
    ...tests(
      withNodes('python', 'standard', 'python package', 'training frameworks', 'libfabric'),
      /^native\/python\/tests\/torch\/test_frameworks\.py$/,
      [packageFolder, frameworksFolder],
    ),
    ...tests(
      withNodes('engines', 'all', 'python package', 'inference engines', 'libfabric'),
      /^native\/python\/tests\/engines\/test_(?!serving\.)\w+\.py$/,
      [packageFolder, enginesFolder],
    ),
    ...tests(
      withNodes('engines', 'all', 'root', 'python package', 'inference engines', 'cpu engine', 'language model', 'libfabric'),
      /^native\/python\/tests\/engines\/test_serving\.py$/,
      [packageFolder, enginesFolder],
      `OPENLAKE_TEST_CPU_ENGINE=${cpuEngineFolder}`,
    ),
  ];
}

const withoutProcesses = (path: string): readonly string[] => nodeTest(path, ['--import', './test/support/no-processes.ts']);

/** In the order in which they start: the cheapest way to find a mistake comes first. */
export function allJobs(): readonly Job[] {
  const ruff = [join(pythonEnvironment([RUFF]), 'bin/ruff'), 'check', '--no-cache', '.'];
  return [
    ...checks(),
    ...commands({ stage: 'python lint', suite: 'quick', needs: ['python'] }, { ruff }),
    ...compiling(),
    ...files({ stage: 'unit', suite: 'quick' }, /^test\/(bench|native|node|operator)\/.*(?<!\.process)\.test\.ts$/, withoutProcesses),
    ...files({ stage: 'runner', suite: 'quick' }, /^test\/runner\//),
    ...rustTests(),
    ...pythonPackage(),
    ...systemTests(),
  ].map((job): Job => ({ ...job, suite: SUITE_OVERRIDES[job.name] ?? job.suite, uses: ['isolation', ...(job.uses ?? [])] }));
}
