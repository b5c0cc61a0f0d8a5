/** `npm run pack:gpu`: packs the GPU tests and the benchmark for a machine that has PyTorch, but no Node.js, compiler or network. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { cpSync, existsSync, globSync, readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { dataPlaneFile } from '../../node/runtime/installation.ts';
import { readSource, repositoryImports, root, sourceFiles } from '../architecture/sources.ts';
import { type Layer, writeArchive } from './archive.ts';
import { type Installation, install, PACKED } from './installation.ts';
import { runCommand, SHARED_OPTIONS } from './options.ts';

const HELP = `Usage: npm run pack:gpu -- [--package FOLDER]

Writes two archives for a Linux machine with this one's architecture, a C library that is at least as new, Python, PyTorch and pytest:
  .gpu/product.tar.xz   Node.js, the cluster, the Python package, the tests and the benchmark
  .gpu/peers.tar.xz     optional: MinIO and Run:ai Model Streamer

Unpack them into one empty folder. There, './run test' and './run bench' take the arguments of 'npm run test:gpu' and 'npm run bench:gpu'.

Options
  --package FOLDER   pack another build of the Python package
  --help             print this text`;

const SOURCES =
  /^(package\.json|LICENSE|crds\/|operator\/|node\/(?!console\/app\/)|native\/python\/(pyproject\.toml|tests\/)|test\/(gpu\/|bench\/loader\/timing\.py|fixtures\/rsa-primes\.json))/;
const UNUSED = /\.(map|d\.[cm]?ts|md)$|\/__pycache__$|\/botocore\/data\/(?!(s3|sts|iam|sso|sso-oidc|signin|[^/]+\.json)(\/|$))/;

function copy(source: string, target: string): void {
  cpSync(source, target, { recursive: true, dereference: true, filter: (path) => !UNUSED.test(path) });
}

function copyStripped(source: string, target: string): void {
  copy(source, target);
  execFileSync('strip', [target]);
}

function program(name: string, source: string, target: string): Layer {
  const inputs = target + hash('sha256', readFileSync(source));
  return { cached: { name, inputs }, fill: (folder) => copyStripped(source, join(folder, target)) };
}

function libraries(name: 'libraries' | 'streamer', installed: Installation): Layer {
  return { cached: { name, inputs: installed[name] + UNUSED.source }, fill: (folder) => copy(installed[name], join(folder, PACKED[name])) };
}

const NPM_PACKAGES: Layer = {
  cached: { name: 'npm-packages', inputs: readSource('package-lock.json') + UNUSED.source },
  fill: (folder) => {
    const listed = execFileSync('npm', ['ls', '--omit=dev', '--all', '--parseable'], { cwd: root, encoding: 'utf8' });
    for (const path of listed.trim().split('\n').slice(1)) copy(path, join(folder, relative(root, path)));
  },
};

/** What changes between two measurements. */
function sources(installed: Installation): Layer {
  const imported = new Set(['test/gpu/test.ts', 'test/gpu/bench.ts']);
  for (const path of imported) for (const other of repositoryImports(path)) imported.add(other);
  const paths = [...imported.union(new Set(sourceFiles(SOURCES)))].filter((path) => existsSync(join(root, path)));
  const fill = (folder: string): void => {
    for (const path of paths) copy(join(root, path), join(folder, path));
    copy(join(import.meta.dirname, 'run.sh'), join(folder, 'run'));
    for (const name of globSync(['openlake', 'openlake_client-*.dist-info'], { cwd: installed.package }))
      copy(join(installed.package, name), join(folder, PACKED.package, name));
    execFileSync('strip', globSync(join(folder, PACKED.package, 'openlake', '*.so')));
    const [, atomic] = /libatomic\.so\.1 => (\S+)/.exec(execFileSync('ldd', [process.execPath], { encoding: 'utf8' })) ?? [];
    if (atomic !== undefined) copyStripped(atomic, join(folder, 'lib', 'libatomic.so.1'));
  };
  return { fill };
}

function write(name: string, layers: readonly Layer[]): void {
  console.log(`${name}: ${(writeArchive(join(root, name), layers) / 2 ** 20).toFixed(1)} MiB`);
}

function pack(options: { readonly package?: string }): boolean {
  const installed = install({ package: options.package, withPeers: true });
  rmSync(join(root, '.gpu', 'peers.tar.xz'), { force: true });
  write('.gpu/product.tar.xz', [
    program('node', process.execPath, 'bin/node'),
    program('data-plane', dataPlaneFile(), 'native/openlake.node'),
    NPM_PACKAGES,
    libraries('libraries', installed),
    sources(installed),
  ]);
  const peers = [
    ...(existsSync(installed.minio) ? [program('minio', installed.minio, PACKED.minio)] : []),
    ...(existsSync(join(installed.streamer, 'ready')) ? [libraries('streamer', installed)] : []),
  ];
  if (peers.length > 0) write('.gpu/peers.tar.xz', peers);
  return true;
}

const parse = () => parseArgs({ options: { package: SHARED_OPTIONS.package, help: SHARED_OPTIONS.help } }).values;

process.exitCode = await runCommand({ name: 'pack:gpu', help: HELP, parse, succeeds: pack });
