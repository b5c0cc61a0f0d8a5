/**
 * Makes cargo decide by content whether a crate must be recompiled, for target folders that several checkouts share.
 *
 * Cargo compares file timestamps, which are meaningless in a shared or cached target folder: a fresh clone has new files with old content,
 * and an older checkout has old files with other content. So the hash of every crate's files is stored with the build output. A crate
 * whose hash differs loses its fingerprint, and cargo recompiles it; everything else gets the current time, and cargo reuses it.
 *
 * The crates that depend on it lose their fingerprints too. A run may stop, or build another profile, before it has recompiled them, and
 * with equal timestamps the next run could not tell that they were compiled against the older version.
 *
 *     TARGET/sources.json    {"erasure": "<sha256>", ...}, true of everything that is not newer than this file
 */
import { createHash } from 'node:crypto';
import { existsSync, lutimesSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const workspace = dirname(fileURLToPath(import.meta.url));

/**
 * By crate, the files and folders outside of the workspace that its tests compile in (`include_str!`). A test finds one that is missing here.
 * @type {Readonly<Record<string, readonly string[]>>}
 */
export const EXTERNAL_INPUTS = {
  http: ['test/fixtures/sigv4', 'test/fixtures/store-errors.txt', 'docs/reference/errors.md'],
  object: ['test/fixtures/placement.json'],
};

/** Python's sources and tests are in the folder of a crate, but cargo reads none of them. */
const NOT_COMPILED = [join(workspace, 'python', 'python'), join(workspace, 'python', 'tests')];

/** Every regular file below a folder, sorted, without cargo's own folder and Python's; a file is itself. */
function filesBelow(folder) {
  if (!existsSync(folder) || NOT_COMPILED.includes(folder)) return [];
  if (statSync(folder).isFile()) return [folder];
  const entries = readdirSync(folder, { withFileTypes: true }).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return entries.flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === 'target' ? [] : filesBelow(path);
    return entry.isFile() ? [path] : [];
  });
}

/** By crate folder, the hash of its content and the time of its newest file. */
function readSources() {
  const shared = [join(workspace, 'Cargo.toml'), join(workspace, 'Cargo.lock')];
  const crates = readdirSync(workspace).filter((name) => existsSync(join(workspace, name, 'Cargo.toml')));
  const [hashes, newestMs] = [{}, {}];
  for (const crate of crates) {
    const hash = createHash('sha256');
    const external = (EXTERNAL_INPUTS[crate] ?? []).flatMap((path) => filesBelow(join(workspace, '..', path)));
    for (const path of [...shared, ...external, ...filesBelow(join(workspace, crate))]) {
      newestMs[crate] = Math.max(newestMs[crate] ?? 0, statSync(path).mtimeMs);
      hash
        .update(`${relative(workspace, path)}\0`)
        .update(readFileSync(path))
        .update('\0');
    }
    hashes[crate] = hash.digest('hex');
  }
  return { hashes, newestMs };
}

/** The crates in `changed`, and all crates whose manifest names one of them, directly or through other crates. */
function withDependents(changed, crates) {
  const stale = new Set(changed);
  const manifests = crates.map((crate) => [crate, readFileSync(join(workspace, crate, 'Cargo.toml'), 'utf8')]);
  for (const dependency of stale) {
    const named = new RegExp(`^openlake-${dependency}\\b`, 'm');
    for (const [crate, manifest] of manifests) if (named.test(manifest)) stale.add(crate);
  }
  return stale;
}

/**
 * A hash of the files of a crate, and of the crates that it depends on.
 * @param {string} crate
 */
export function hashWithDependencies(crate) {
  const { hashes } = readSources();
  const crates = Object.keys(hashes).toSorted();
  const used = crates.filter((other) => withDependents([other], crates).has(crate));
  const text = used.map((other) => hashes[other]).join();
  return createHash('sha256').update(text).digest('hex');
}

function subfolders(folder) {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [join(folder, entry.name)] : []));
}

/** The fingerprints of the workspace's crates. Cargo keeps them in `[TRIPLE/]PROFILE/build/PACKAGE/HASH/fingerprint`. */
function fingerprints(target) {
  const profiles = subfolders(target).flatMap((folder) => [folder, ...subfolders(folder)]);
  const packages = profiles.flatMap((profile) => subfolders(join(profile, 'build')));
  return packages.flatMap((folder) => {
    const crate = /^openlake-(\w+)$/.exec(basename(folder))?.[1];
    return crate === undefined ? [] : subfolders(folder).map((unit) => ({ crate, folder: join(unit, 'fingerprint') }));
  });
}

/** The crates that cargo has compiled after a time. After the note's, that was a plain cargo call or a run that was cut off, with unknown sources. */
function compiledSince(target, sinceMs) {
  const isNewer = (path) => statSync(path).mtimeMs > sinceMs;
  const compiled = fingerprints(target).filter(({ folder }) => filesBelow(folder).some(isNewer));
  return new Set(compiled.map(({ crate }) => crate));
}

function setTimes(folder, time) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) setTimes(path, time);
    lutimesSync(path, time, time);
  }
}

/**
 * Prepares a target folder that other checkouts may have used. Call it before cargo, while holding `lockTarget`, and what it
 * returns after the last cargo: it notes what was compiled, except the crates whose sources changed meanwhile.
 * @param {string} target a folder for cargo's results; need not exist
 * @returns {() => void}
 */
export function trustContent(target) {
  const startedMs = Date.now();
  const note = join(target, 'sources.json');
  const { hashes } = readSources();
  if (existsSync(target)) {
    const known = existsSync(note) ? JSON.parse(readFileSync(note, 'utf8')) : {};
    const notedMs = statSync(note, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    rmSync(note, { force: true });
    const crates = Object.keys(hashes);
    const unnoted = compiledSince(target, notedMs);
    const changed = crates.filter((crate) => known[crate] !== hashes[crate] || unnoted.has(crate));
    const stale = withDependents(changed, crates);
    for (const { crate, folder } of fingerprints(target)) {
      if (hashes[crate] === undefined || stale.has(crate)) rmSync(folder, { recursive: true, force: true });
    }
    setTimes(target, new Date(startedMs));
    writeFileSync(note, JSON.stringify(hashes, undefined, 2));
  }
  return () => {
    const now = readSources();
    const same = Object.entries(hashes).filter(([crate, hash]) => now.hashes[crate] === hash && now.newestMs[crate] < startedMs);
    if (existsSync(target)) writeFileSync(note, JSON.stringify(Object.fromEntries(same), undefined, 2));
  };
}
