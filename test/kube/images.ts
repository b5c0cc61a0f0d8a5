/**
 * Builds the release for the tests, and runs programs from its images as a container runtime does: with chroot, a read-only filesystem, the
 * image's user and environment, and the mounts of the pod. Builds need the package registries, so the test runner calls this first:
 *
 *     node test/kube/images.ts           npm run release, on the base images of the tests; under test/provision/with-arm64.sh
 *     node test/kube/images.ts source    Dockerfile.node alone, which then compiles the optimized data plane itself
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Architecture } from '../../helm/release/architectures.ts';
import { type ImageName, imageTag } from '../../helm/release/images.ts';
import { run } from '../../operator/local/prepare.mjs';
import { root, sourceFiles } from '../architecture/sources.ts';
import { version } from '../architecture/version-files.ts';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { baseImages, buildah, buildahEnvironment, makeBaseImages } from '../provision/base-images.mjs';
import { cache } from '../provision/cache.mjs';
import { toolPath } from '../provision/kubernetes.mjs';
import { type Service, startService } from './service.ts';

/** Tests that change it work on a copy. */
export const releaseFolder: string = join(cache, 'release');

const SOURCE_IMAGE = 'localhost/openlake-test/node:source';

/** The configuration of an image. */
export type ImageConfig = {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  readonly Labels: Readonly<Record<string, string>>;
  readonly ExposedPorts: Readonly<Record<string, unknown>>;
  readonly Healthcheck?: { readonly Test: readonly string[] };
};

/** A built image with its files below `folder`. Disposing of it removes the container. The image stays for the next run. */
export type BuiltImage = Disposable & { readonly folder: string; readonly config: ImageConfig };

/** Calls `build` with the options for the base images, unless it has run with the same images and files already. */
function buildOnce(name: string, build: (options: readonly string[]) => void): void {
  makeBaseImages();
  const { builder, nodejs, runtime } = baseImages();
  const options = [`BUILD_BASE=${builder}`, `NODE_BASE=${nodejs}`, `RUNTIME_BASE=${runtime}`].flatMap((base) => ['--build-arg', base]);
  const hash = createHash('sha256').update(options.join());
  const sources = sourceFiles(/^(?!test\/|docs\/|native\/python\/tests\/)/);
  for (const path of sources.filter((file) => file !== '' && existsSync(join(root, file)))) {
    hash.update(`${path}\n`).update(readFileSync(join(root, path)));
  }
  const [mark, key] = [join(cache, 'images', `${name}.built`), hash.digest('hex')];
  if (existsSync(mark) && readFileSync(mark, 'utf8') === key) return;
  rmSync(mark, { force: true });
  build(options);
  buildah('rmi', '--prune', '--force');
  writeFileSync(mark, key);
}

function buildRelease(options: readonly string[]): void {
  const env = { ...buildahEnvironment(), XDG_CACHE_HOME: join(cache, 'xdg'), PATH: `${dirname(toolPath('helm'))}:${process.env['PATH']}` };
  run('npm', ['run', 'release', '--', '--out', releaseFolder, ...options], { env });
}

function buildFromSource(options: readonly string[]): void {
  buildah(
    'build',
    '--format',
    'docker',
    '--layers=false',
    '--force-rm',
    '--tag',
    SOURCE_IMAGE,
    ...options,
    '--file',
    join(root, 'Dockerfile.node'),
    root,
  );
}

/** Mounts the root filesystem of an image of the release, or of the node image from source. */
export function mountImage(name: ImageName | 'source', architecture: Architecture = 'amd64'): BuiltImage {
  const tag = name === 'source' ? SOURCE_IMAGE : imageTag({ name, architecture }, version);
  const { Docker } = JSON.parse(buildah('inspect', '--type', 'image', tag)) as { readonly Docker: { readonly config: ImageConfig } };
  const container = buildah('from', '--pull-never', tag);
  return { folder: buildah('mount', container), config: Docker.config, [Symbol.dispose]: () => void buildah('rm', container) };
}

/** The mounts of a container: the path on the host, by path in the container. ':ro' after the latter makes it read-only. */
export type Mounts = Readonly<Record<string, string>>;

/**
 * The command line for a program of the image, in a mount namespace of its own with /proc, /dev and the mounts, as the image's user. Shell
 * and chroot replace themselves, so the process id is that of the program.
 */
const ENTER = `
root=$1; user=$2; shift 2
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
while [ "$1" != -- ]; do mount --bind "$1" "$root/$2"; [ "$3" = rw ] || mount -o remount,bind,ro "$root/$2"; shift 3; done
shift
mount -o remount,bind,ro "$root"
exec chroot --userspec="$user" "$root" "$@"
`;

/** Starts a program of the image. */
export function startInImage(
  image: BuiltImage,
  options: {
    readonly name: string;
    readonly command: readonly string[];
    readonly mounts: Mounts;
    readonly logFile: string;
    readonly env?: Readonly<Record<string, string>>;
  },
): Service {
  const mounts = Object.entries(options.mounts).flatMap(([host, inside]) => {
    const [path, mode] = inside.split(':') as [string, string?];
    const target = join(image.folder, path);
    if (!existsSync(target)) mkdirSync(target, { recursive: true });
    return [host, path, mode === 'ro' ? 'ro' : 'rw'];
  });
  const env = [...image.config.Env, ...Object.entries(options.env ?? {}).map(([name, value]) => `${name}=${value}`)];
  const namespace = ['--mount', '--propagation', 'private'];
  return startService(options.name, {
    command: 'unshare',
    args: [
      ...namespace,
      'sh',
      '-ec',
      ENTER,
      'sh',
      image.folder,
      image.config.User,
      ...mounts,
      '--',
      'env',
      '-i',
      ...env,
      ...options.command,
    ],
    logFile: options.logFile,
  });
}

/** Runs a command beside a running program, with the same files and user, as a health check of a container runtime does. */
export async function runBeside(
  service: Service,
  options: { readonly image: BuiltImage; readonly command: readonly string[]; readonly env?: Readonly<Record<string, string>> },
): Promise<Finished> {
  const env = [...options.image.config.Env, ...Object.entries(options.env ?? {}).map(([name, value]) => `${name}=${value}`)];
  const [user, group] = options.image.config.User.split(':') as [string, string];
  const enter = ['--target', String(service.pid), '--mount', '--root', '--wd=/', '--setuid', user, '--setgid', group];
  return runProgram('nsenter', { args: [...enter, 'env', '-i', ...env, ...options.command] });
}

if (import.meta.main) {
  if (process.argv[2] === 'source') buildOnce('source', buildFromSource);
  else buildOnce('release', buildRelease);
}
