/** Every job of a test run, by stage: its command and its needs. suites.ts decides when it runs. */
import { basename, join } from 'node:path';
import { readSource, root, sourceFiles } from './architecture/sources.ts';
import { checkedShellScripts } from './lint/checked-files.ts';
import { actionlint } from './provision/actionlint.mjs';
import { sdkClientFolder } from './provision/bench-client.mjs';
import { cpuEngineFolder, cpuSglangFolder } from './provision/cpu-engine.mjs';
import { enginesFolder } from './provision/inference-engines.mjs';
import { isInstalled } from './provision/machine.mjs';
import { proxiesFolder } from './provision/proxies.mjs';
import { pythonEnvironment, RUFF } from './provision/python-clients.mjs';
import { packageFolder, packagePython } from './provision/python-package.mjs';
import { isDriveTest, rustProgram, rustTestExecutable, rustTestModules, rustTestTargets } from './provision/rust-tests.mjs';
import { frameworksFolder } from './provision/training-frameworks.mjs';
import type { Job } from './runner/job.ts';
import { searches } from './simulation/searches.ts';
import { suiteOf } from './suites.ts';

type Defined = Omit<Job, 'suite'>;
type Stage = Omit<Defined, 'name' | 'command'>;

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
/** With the flags of the build, whose packages it reuses. */
const GO_LINT = 'cd "$0" && gofmt -d main.go && go vet -trimpath -gcflags=all=-dwarf=false main.go';
const CLIPPY = ['--all-targets', '--quiet', '--', '-D', 'warnings'];

/** Jobs of a stage with the given commands, by name. */
function commands(stage: Stage, named: Readonly<Record<string, readonly string[]>>): readonly Defined[] {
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
function files(stage: Stage, pattern: RegExp, command: (path: string) => readonly string[] = nodeTest): readonly Defined[] {
  const paths = testFiles.filter((path) => pattern.test(path));
  return commands(stage, Object.fromEntries(paths.map((path) => [path, command(path)])));
}

const check = (stage: string): Stage => ({ stage, isCheck: true, usesAllCores: true });

function checks(): readonly Defined[] {
  return [
    ...commands(check('types'), {
      tsc: [bin('tsc'), '--noEmit', '-p', '.'],
      'tsc for the console': [bin('tsc'), '--noEmit', '-p', 'node/console/app'],
      // The package contains only compiled TypeScript, so none of its files may import JavaScript.
      'tsc for the package': [bin('tsc'), '--noEmit', '-p', 'operator/cli/package.tsconfig.json'],
      'tsc for JavaScript': [process.execPath, 'test/lint/javascript-types.ts'],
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

const withCargo = (name: string, ...needs: NonNullable<Job['needs']>): Stage => ({
  stage: name,
  needs: ['crates', ...needs],
  isBackground: true,
});

/** Jobs that call a compiler themselves. */
function compiling(): readonly Defined[] {
  return [
    ...commands(withCargo('clippy'), {
      // Compiling the addon also yields its declarations, which must match the generated types.
      'clippy and addon types': [
        process.execPath,
        'test/architecture/addon-types.ts',
        '--check',
        ...cargo('clippy', '--workspace', ...CLIPPY),
      ],
    }),
    ...commands(withCargo('clippy', 'python'), {
      'clippy for the Python extension': cargo('clippy', '--package', 'openlake-python', '--features', 'extension', ...CLIPPY),
    }),
    ...commands(withCargo('rust'), {
      'shuffle kernels': cargo('test', '--package', 'openlake-erasure', '--features', 'shuffle', '--no-fail-fast'),
    }),
    ...commands(withCargo('macos', 'macos target'), { 'addon and wheel for macOS': nodeTest('test/macos/link.test.ts') }),
    ...commands(withCargo('arm', 'arm target'), { 'ARM kernels': armKernels() }),
    ...commands(withCargo('model'), {
      'clippy for the model': model('clippy', ...CLIPPY),
      'test/model': model('test', '--no-fail-fast'),
      'long histories of the model': model('test', '--no-fail-fast', '--', '--ignored'),
    }),
  ];
}

/** Their tests use no clock, or a simulated one. */
const DETERMINISTIC_CRATES = /^native\/(checksum|direct|encryption|erasure|object|policy|simulation)\//;

const rustJob = (name: string, command: readonly string[]): Defined => ({
  stage: 'rust',
  needs: isDriveTest(name) ? ['rust tests', 'drive tests'] : ['rust tests'],
  uses: name.startsWith('native/fabric/tests/') ? ['libfabric'] : [],
  isBackground: DETERMINISTIC_CRATES.test(name),
  name,
  folder: name.split('/').slice(0, 2).join('/'),
  command,
});

/** These mostly wait for sockets, timers and flushes, so that several of their tests fit on one core. */
const RUST_THREADS: Readonly<Record<string, number>> = {
  'native/drive/src/lib.rs': 2,
  'native/http/tests/server/main.rs': 4,
  'native/peer/tests/mesh/main.rs': 3,
};

/** One job for each test executable of the workspace, or for each of its files. */
function rustTests(): readonly Defined[] {
  // Without cargo, one job stands in for all, so that they are reported as skipped.
  return (isInstalled('cargo') ? rustTestTargets() : ['native']).flatMap((source) => {
    const [executable, modules] = [rustTestExecutable(source), rustTestModules(source)];
    if (modules.length === 0) return [rustJob(source, [executable, `--test-threads=${RUST_THREADS[source] ?? 1}`])];
    return modules.map((path) =>
      rustJob(path, [process.execPath, join(root, 'test/runner/rust-module.ts'), executable, basename(path, '.rs')]),
    );
  });
}

/** `inSuite` adds the test build of the data plane. */
const withNodes = (name: string, ...needs: NonNullable<Job['needs']>): Stage => ({ stage: name, needs: [...needs, 'console', 'openssl'] });

/** For tests that measure the data plane, build or pack it, or run it on the data of another release or beside it. */
const withReleaseBuild = (name: string, ...needs: NonNullable<Job['needs']>): Stage => withNodes(name, 'data plane', ...needs);

const withAllClients = (path: string, ...options: readonly string[]): readonly string[] => [
  'env',
  'OPENLAKE_CLIENTS=all',
  ...nodeTest(path, options),
];

/** One job would run for 20 minutes on one core, so the runs with CRC64 ETags are a job of their own. */
function allClients(): readonly Defined[] {
  const [clients, folder, crc64] = ['test/clients/clients.test.ts', 'test/clients/served-folder.test.ts', 'with CRC64 ETags:'];
  return commands(withNodes('all clients', 'root', 's3 clients', 'large s3 clients', 'command-line tools'), {
    [`${clients} with all clients`]: withAllClients(clients, `--test-skip-pattern=${crc64}`),
    [`${clients} with all clients and CRC64 ETags`]: withAllClients(clients, `--test-name-pattern=${crc64}`),
    [`${folder} with all clients`]: withAllClients(folder),
  });
}

const onRealNodes = (path: string, ...more: readonly string[]): readonly string[] => [
  process.execPath,
  'test/nodes/run.ts',
  ...nodeTest(path, ['--test-isolation=none']),
  ...more,
];

/** Tests that start storage nodes. */
function systemTests(): readonly Defined[] {
  const nodes = {
    ...withReleaseBuild('nodes', 'root', 'python', 'kubernetes add-ons', 'cert-manager', 'npm cache', 'mounts', 'images', 'kubelet'),
    usesAllCores: true,
  };
  // Some files install the operator themselves. The others share one cluster.
  const [shared = '', ...moreShared] = sourceFiles(
    /^test\/nodes\/(?!(start-page|single-node|spare-node|surge-upgrade|added-pool|previous-release)\.).*\.test\.ts$/,
  );
  const images = /^test\/kube\/(images|operator-image)\./;
  const certManager = /^test\/kube\/tls\/(peer-tls|s3-cert-manager)\./;
  const kube = /^test\/kube\/(?!(images|operator-image|tls\/peer-tls|tls\/s3-cert-manager|chart\/chart-install)\.)/;
  const virtualMachines = /^test\/drive\/(debian-11|numa-machine|power-cut)\./;
  const upgrade = withReleaseBuild('upgrade', 'python', 'libfabric', 'previous release');
  const verbs = withReleaseBuild(
    'verbs',
    'root',
    'libfabric',
    's3 clients',
    'python package',
    'block devices',
    'virtual machine',
    'rdma kernel',
  );
  return [
    ...files(
      { ...withNodes('process'), uses: ['vault', 'libfabric', 'command-line tools'] },
      /^test\/(native|node|operator)\/.*\.process\.test/,
    ),
    ...files(withReleaseBuild('process', 'bench client'), /^test\/bench\/.*\.process\.test/),
    ...files(
      { ...withNodes('cluster', 'python', 'command-line tools'), uses: ['vault'] },
      /^test\/cluster\/(?!identities\/openid-provider\.|request-cost\.|start\.|storage\/old-drives-move\.)/,
    ),
    ...files(withReleaseBuild('cluster', 'python', 'command-line tools'), /^test\/cluster\/(start|storage\/old-drives-move)\./),
    // The number of system calls depends on scheduling.
    ...files({ ...withReleaseBuild('cluster', 'python'), usesAllCores: true }, /^test\/cluster\/request-cost\./),
    ...files(withNodes('cluster', 'python', 'dex'), /^test\/cluster\/identities\/openid-provider\./),
    ...files(withNodes('linked'), /^test\/linked\/(?!accounts\.|integrity\.|minio\.|migration\.|month\.|recovery\.|stores\.)/),
    ...files(withNodes('linked', 'python', 'minio', 'minio client'), /^test\/linked\/(accounts|integrity|minio|migration|recovery)\./),
    ...files(withNodes('linked', 'minio'), /^test\/linked\/month\./),
    ...files(withNodes('linked', 'minio', 'seaweedfs and rclone'), /^test\/linked\/stores\./),
    ...files(withNodes('console', 'chromium'), /^test\/console\/(?!oidc\.)/),
    ...files(withNodes('console', 'chromium', 'dex'), /^test\/console\/oidc\./),
    ...files(withNodes('kube', 'root', 'python', 'kubernetes', 'kubernetes add-ons'), kube),
    ...files(withNodes('kube', 'root', 'python', 'kubernetes', 'kubernetes add-ons', 'cert-manager'), certManager),
    ...files(withNodes('kube', 'root', 'python', 'kubernetes', 'kubernetes add-ons', 'kubeconform'), /^test\/kube\/chart\/chart-install\./),
    ...files({ ...withReleaseBuild('gitops', 'root', 'kubernetes', 'gitops tools'), usesAllCores: true }, /^test\/gitops\//),
    ...files(withNodes('faults', 'root', 'firewall'), /^test\/faults\//),
    ...files(withNodes('drive', 'root', 'drive tests', 'block devices'), /^test\/drive\/(?!(debian-11|numa-machine|power-cut)\.)/),
    ...files(withReleaseBuild('drive', 'root', 'rust tests', 'drive tests', 'block devices', 'virtual machine'), virtualMachines),
    ...files(withNodes('conformance', 'conformance suite'), /^test\/conformance\//),
    ...files(withNodes('clients', 's3 clients', 'command-line tools'), /^test\/clients\/(?!mount(point)?\.)/),
    ...files(withNodes('clients', 'root', 'mounts'), /^test\/clients\/mount\./),
    ...files(withNodes('mountpoint', 'root', 'mountpoint'), /^test\/clients\/mountpoint\./),
    ...files(withNodes('rdma', 'libfabric', 's3 clients'), /^test\/rdma\/[^/]+$/),
    ...files(withReleaseBuild('package', 'npm cache'), /^test\/package\//),
    ...files({ stage: 'release' }, /^test\/release\/options\./),
    ...files({ stage: 'release', needs: ['root', 'images', 'npm cache'] }, /^test\/release\/(?!options\.|source-image\.|arm-)/),
    ...files({ stage: 'release', needs: ['root', 'images', 'npm cache', 'arm machine'], usesAllCores: true }, /^test\/release\/arm-/),
    ...files({ stage: 'images', needs: ['root', 'images', 'source image'] }, /^test\/release\/source-image\./),
    ...files(upgrade, /^test\/upgrade\/(?!kubernetes\.|mixed-rdma\.)/),
    // Beside other jobs, nodes miss their pings during their first RDMA transfers, and these loads retry no request.
    ...files({ ...upgrade, usesAllCores: true }, /^test\/upgrade\/mixed-rdma\./),
    ...files(
      {
        ...withReleaseBuild('upgrade', 'root', 'python', 'libfabric', 'kubernetes', 'kubernetes add-ons', 'previous release'),
        usesAllCores: true,
      },
      /^test\/upgrade\/kubernetes\./,
    ),
    ...files(withReleaseBuild('images', 'root', 'kubernetes', 'images', 'libfabric'), images),
    ...files(verbs, /^test\/rdma\/machine\/(?!rails\.)/),
    // Beside other jobs, its eight emulated cores miss each other's pings.
    ...files({ ...verbs, usesAllCores: true }, /^test\/rdma\/machine\/rails\./),
    ...allClients(),
    ...files(nodes, /^test\/nodes\/(start-page|single-node|spare-node|surge-upgrade|added-pool)\./, onRealNodes),
    ...files({ ...nodes, needs: [...(nodes.needs ?? []), 'previous release'] }, /^test\/nodes\/previous-release\./, onRealNodes),
    ...commands(nodes, { 'test/nodes on one cluster': onRealNodes(shared, ...moreShared) }),
  ];
}

/** The Python package: its types, and a job for each test file. None may write into native/, whose content decides what is compiled. */
function pythonPackage(): readonly Defined[] {
  const python = ['env', 'PYTHONDONTWRITEBYTECODE=1', `OPENLAKE_TEST_NODE=${process.execPath}`];
  const mypy = [packagePython, '-m', 'mypy', '--cache-dir=/dev/null', '--config-file=native/python/pyproject.toml'];
  const pytest = [packagePython, '-m', 'pytest', '-p', 'no:cacheprovider', '--tb=short'];
  const tests = (stage: Stage, pattern: RegExp, folders: readonly string[], ...variables: readonly string[]): readonly Defined[] => {
    const command = [...python, ...variables, `PYTHONPATH=${folders.join(':')}`, ...pytest];
    return sourceFiles(pattern).map((path) => {
      const hasModel = readSource(path).includes('from language_model import');
      return {
        ...stage,
        needs: [...(stage.needs ?? []), ...(hasModel ? (['language model'] as const) : [])],
        name: path,
        command: [...command, path],
      };
    });
  };
  const withFrameworks = withNodes('python', 'python package', 'training frameworks', 'libfabric');
  const serving = withNodes('engines', 'root', 'python package', 'inference engines', 'cpu engine', 'language model', 'libfabric');
  const cpuEngines = [`OPENLAKE_TEST_CPU_ENGINE=${cpuEngineFolder}`, `OPENLAKE_TEST_CPU_SGLANG=${cpuSglangFolder}`];
  return [
    ...commands(
      { stage: 'python', needs: ['python', 'pytorch'], isBackground: true },
      { mypy: [...mypy, 'native/python/python/openlake'] },
    ),
    ...tests(
      withNodes('python', 'python package', 'libfabric', 'command-line tools'),
      /^native\/python\/tests\/(?!engines\/|gpu\/|torch\/test_(frameworks|libraries))(\w+\/)?test_(?!with_|reverse_proxies\.)\w+\.py$/,
      [packageFolder],
    ),
    ...tests(
      withNodes('python', 'python package', 'reverse proxies'),
      /^native\/python\/tests\/test_reverse_proxies\.py$/,
      [packageFolder],
      `OPENLAKE_TEST_PROXIES=${proxiesFolder}`,
    ),
    ...tests(withFrameworks, /^native\/python\/tests\/(torch\/test_(frameworks|libraries)|(?!gpu\/)(\w+\/)?test_with_\w+)\.py$/, [
      packageFolder,
      frameworksFolder,
    ]),
    ...tests(
      withNodes('engines', 'python package', 'inference engines', 'libfabric'),
      /^native\/python\/tests\/engines\/test_(?!(connector_)?serving\.)\w+\.py$/,
      [packageFolder, enginesFolder],
    ),
    ...tests(serving, /^native\/python\/tests\/engines\/test_(connector_)?serving\.py$/, [packageFolder, enginesFolder], ...cpuEngines),
  ];
}

const rehearse = (file: string): readonly string[] => [process.execPath, file, '--rehearse', '--package', packageFolder];

/** `npm run test:gpu` and `npm run bench:gpu` on the CPU, so that they still work when a GPU is at hand. */
function gpuRehearsals(): readonly Defined[] {
  return commands(withNodes('gpu rehearsal', 'python package', 'training frameworks', 'gpu libraries', 'minio'), {
    'native/python/tests/gpu': rehearse('test/gpu/test.ts'),
    'test/gpu/bench.ts': [...rehearse('test/gpu/bench.ts'), '--tls'],
  });
}

/** The simulation on other seeds than the fixed ones of its Rust tests. */
function simulations(): readonly Defined[] {
  const stage: Stage = { stage: 'simulation', needs: ['rust tests'], isBackground: true };
  const command = [process.execPath, 'test/simulation/main.ts'];
  // The gate replays them too: the commit that adds a failing seed draws other seeds.
  const replay = { 'seeds that have failed': command, 'replay of failed seeds for a release': command };
  return [...files(stage, /^test\/simulation\//), ...commands(stage, { ...replay, ...searches() })];
}

/** Unless a job asks for the release build, its nodes load the data plane that was compiled with the Rust tests, with its assertions. */
function inSuite(defined: Defined): Job {
  const job = { ...defined, ...suiteOf(defined), uses: ['isolation' as const, ...(defined.uses ?? [])] };
  if (job.needs?.includes('console') !== true || job.needs.includes('data plane')) return job;
  const command = ['env', `OPENLAKE_DATA_PLANE=${rustProgram('openlake.node')}`, ...job.command];
  if (job.suite !== 'system') return { ...job, command, needs: ['rust tests', 'console'], uses: ['isolation'] };
  return { ...job, command, needs: ['rust tests', ...job.needs] };
}

const withoutProcesses = (path: string): readonly string[] =>
  nodeTest(path, ['--test-isolation=none', '--import', './test/support/no-processes.ts']);

const ruff = (...words: readonly string[]) => [join(pythonEnvironment([RUFF]), 'bin/ruff'), ...words, '--no-cache', '.'];

/** In the order in which they start: the cheapest way to find a mistake comes first. */
export function allJobs(): readonly Job[] {
  return [
    ...checks(),
    ...commands({ stage: 'python lint', needs: ['python'] }, { ruff: ruff('check'), 'ruff format': ruff('format', '--check') }),
    ...commands({ stage: 'shell lint', needs: ['shellcheck'] }, { shellcheck: ['shellcheck', ...checkedShellScripts()] }),
    ...commands({ stage: 'workflow lint', needs: ['actionlint'] }, { actionlint: [actionlint.path] }),
    ...commands({ stage: 'go lint', needs: ['go', 'bench client'] }, { 'go vet': ['sh', '-c', GO_LINT, sdkClientFolder] }),
    ...compiling(),
    ...files({ stage: 'unit' }, /^test\/(bench|native|node|operator)\/.*(?<!\.process)\.test\.ts$/, withoutProcesses),
    ...files({ stage: 'runner' }, /^test\/runner\//),
    ...rustTests(),
    ...simulations(),
    ...pythonPackage(),
    ...gpuRehearsals(),
    ...systemTests(),
  ].map(inSuite);
}
