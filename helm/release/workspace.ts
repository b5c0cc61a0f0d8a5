/**
 * Where a release is built: a copy of the files that Git does not ignore, so that neither build output of the checkout nor an edit during
 * the build ends up in the release.
 *
 *     CACHE/source      the copy; unchanged files keep their timestamps, so cargo compiles only what changed
 *     CACHE/files       the release, until it is complete
 *     CACHE/...         tools and compiler output
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** A failure whose message is all that the user needs. */
export class ReleaseError extends Error {}

export type Workspace = {
  readonly cache: string;
  readonly source: string;
  readonly files: string;
  readonly version: string;
  /** The commit, with `-dirty` if files differ from it. */
  readonly revision: string;
  readonly env: NodeJS.ProcessEnv;
};

type Place = { readonly source: string; readonly env?: NodeJS.ProcessEnv };

function execute({ source, env }: Place, [program = '', ...args]: readonly string[], stdout: 'pipe' | 'inherit'): string {
  const done = spawnSync(program, args, { cwd: source, env, stdio: ['ignore', stdout, 'inherit'], encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (done.status === 0) return done.stdout ?? '';
  const reason = done.error?.message ?? `it exited with ${done.status ?? done.signal}; see its errors above`;
  throw new ReleaseError(`'${[program, ...args].join(' ')}' failed: ${reason}`);
}

/** Runs a command in the sources, and shows its output. */
export function run(place: Place, ...command: readonly string[]): void {
  execute(place, command, 'inherit');
}

/** Runs a command in the sources, and returns its output. */
export function outputOf(place: Place, ...command: readonly string[]): string {
  return execute(place, command, 'pipe').trim();
}

function mirror(paths: ReadonlySet<string>, { from, to }: { readonly from: string; readonly to: string }): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(to, { recursive: true, withFileTypes: true })) {
    const file = join(entry.parentPath, entry.name);
    if (!entry.isDirectory() && !paths.has(relative(to, file))) rmSync(file);
  }
  for (const path of paths) {
    const [original, copy] = [join(from, path), join(to, path)];
    const isSame = existsSync(copy) && lstatSync(copy).mode === lstatSync(original).mode;
    if (isSame && readFileSync(copy).equals(readFileSync(original))) continue;
    rmSync(copy, { recursive: true, force: true });
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(original, copy);
  }
}

/** Copies the checkout into the cache. `out` is left out, as it may be in the checkout. */
export function prepareWorkspace(
  checkout: string,
  { cache, out, env }: { readonly cache: string; readonly out: string; readonly env: NodeJS.ProcessEnv },
): Workspace {
  const [source, files] = [join(cache, 'source'), join(cache, 'files')];
  const git = (...words: readonly string[]): string => outputOf({ source: checkout, env }, 'git', ...words);
  const inside = relative(checkout, out);
  const omitted = inside.startsWith('../') || inside === '..' ? [] : [inside];
  const scope = ['--', '.', ...omitted.map((path) => `:(exclude,literal)${path}`)];
  const listed = git('ls-files', '-z', '--cached', '--others', '--exclude-standard', ...scope).split('\0');
  const paths = new Set(listed.filter((path) => lstatSync(join(checkout, path), { throwIfNoEntry: false })?.isFile()));
  // First, so that nothing below can follow the link into the checkout.
  rmSync(join(source, 'node_modules'), { force: true });
  mirror(paths, { from: checkout, to: source });
  symlinkSync(join(checkout, 'node_modules'), join(source, 'node_modules'));
  rmSync(files, { recursive: true, force: true });
  mkdirSync(files);
  const { version } = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')) as { readonly version: string };
  const revision = git('rev-parse', 'HEAD') + (git('status', '--porcelain', '--untracked-files=normal', ...scope) === '' ? '' : '-dirty');
  return { cache, source, files, version, revision, env };
}
