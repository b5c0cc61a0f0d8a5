/** The command line of `npm run release`, and the checks that precede the first build. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ARCHITECTURES, type Architecture, isNative, NAMES, rustTarget } from './architectures.ts';
import { ReleaseError } from './workspace.ts';

const BASES = ['BUILD_BASE', 'NODE_BASE', 'RUNTIME_BASE'] as const;

export const USAGE: string = `Usage: npm run release -- [--out DIR] [--arch NAME] [--push REGISTRY] [--build-arg NAME=IMAGE]...

Builds the images, charts, install.yaml, npm package, Python wheels, SBOM, licenses and checksums of this checkout.

  --out DIR               the release folder; it must be empty or hold an earlier release (default: .release in the checkout)
  --arch NAME             builds for one architecture, ${ARCHITECTURES.join(' or ')} (default: both)
  --push REGISTRY         then publishes images and charts, as push.sh in the folder does; for example registry.example.com/openlake
  --build-arg NAME=IMAGE  selects a base image: ${BASES.join(', ')} (see Dockerfile.node)

Needs Linux, Git, Rust with a C compiler, Python 3 with venv, buildah and Helm; for --push also skopeo.
Another architecture than this machine's needs its Rust target and qemu-user-static.
Tools and compiler output are cached in ~/.cache/openlake/release (XDG_CACHE_HOME).`;

type Common = { readonly help: boolean; readonly out?: string; readonly push?: string; readonly 'build-arg': readonly string[] };

export type Options = Common & { readonly architectures: readonly Architecture[] };

function parse(args: readonly string[]): Common & { readonly arch: readonly string[] } {
  try {
    return parseArgs({
      args: [...args],
      options: {
        help: { type: 'boolean', short: 'h', default: false },
        out: { type: 'string' },
        arch: { type: 'string', multiple: true, default: [...ARCHITECTURES] },
        push: { type: 'string' },
        'build-arg': { type: 'string', multiple: true, default: [] },
      },
    }).values;
  } catch (error) {
    throw new ReleaseError(`${(error as Error).message}\n${USAGE.split('\n')[0]}`);
  }
}

export function readOptions(args: readonly string[]): Options {
  const { arch, ...options } = parse(args);
  if (options.out === '') throw new ReleaseError('--out is empty: expected a directory');
  const wrong = options['build-arg'].find((argument) => !new RegExp(`^(${BASES.join('|')})=\\S+$`).test(argument));
  if (wrong !== undefined)
    throw new ReleaseError(`--build-arg is '${wrong}': expected NAME=IMAGE, where NAME is one of ${BASES.join(', ')}`);
  const unknown = arch.find((name) => !ARCHITECTURES.some((known) => known === name));
  if (unknown !== undefined) throw new ReleaseError(`--arch is '${unknown}': expected ${ARCHITECTURES.join(' or ')}`);
  return { ...options, architectures: ARCHITECTURES.filter((name) => arch.includes(name)) };
}

/** In a container, the host's emulators work but are not listed. The first image then shows whether there is one. */
function lacksEmulator(architecture: Architecture): boolean {
  const formats = '/proc/sys/fs/binfmt_misc';
  return existsSync(join(formats, 'status')) && !readdirSync(formats).some((name) => name.includes(NAMES[architecture].machine));
}

/** Throws with everything that this machine lacks. */
export function checkMachine(checkout: string, architectures: readonly Architecture[], env: NodeJS.ProcessEnv): void {
  if (process.platform !== 'linux') throw new ReleaseError(`this is ${process.platform}: a release is built on Linux`);
  const ask = (program: string, ...args: readonly string[]): string | undefined => {
    const done = spawnSync(program, args, { cwd: checkout, env, encoding: 'utf8' });
    return done.status === 0 ? done.stdout : undefined;
  };
  const rust = /^rust-version = "(.+)"/m.exec(readFileSync(join(checkout, 'native/Cargo.toml'), 'utf8'))?.[1] ?? '';
  const cargo = ask('cargo', '--version')?.split(' ')[1] ?? '0';
  const needs = {
    'Git, and a checkout with a commit': ask('git', 'rev-parse', 'HEAD'),
    [`Rust ${rust} or newer (https://rustup.rs)`]: cargo.localeCompare(rust, 'en', { numeric: true }) < 0 ? undefined : cargo,
    'a C compiler (package gcc)': ask('cc', '--version'),
    'Python 3 with venv (package python3-venv)': ask('python3', '-c', 'import ensurepip'),
    'buildah (package buildah), with a working store: try `buildah info`': ask('buildah', 'info'),
    'Helm (https://helm.sh/docs/intro/install/)': ask('helm', 'version'),
  };
  const missing = Object.entries(needs).flatMap(([need, answer]) => (answer === undefined ? [`\n  - ${need}`] : []));
  for (const foreign of architectures.filter((name) => !isNative(name))) {
    const [target, purpose] = [rustTarget(foreign), `\n  - for ${foreign}, which --arch can leave out:`];
    const library = ask('rustc', '--print', 'target-libdir', '--target', target)?.trim() ?? '';
    if (!existsSync(library)) missing.push(`${purpose} Rust's target (rustup target add ${target})`);
    if (lacksEmulator(foreign)) missing.push(`${purpose} an emulator (package qemu-user-static)`);
  }
  if (missing.length > 0) throw new ReleaseError(`this machine lacks:${missing.join('')}`);
}
