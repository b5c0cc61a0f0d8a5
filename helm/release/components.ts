/** The software of others in a release, with its license texts: crates, npm packages, Node.js and Debian packages. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { type Architecture, rustTarget } from './architectures.ts';
import { type Image, readImage } from './images.ts';
import { outputOf, type Workspace } from './workspace.ts';

/** A distribution's advisories name its release and the source package, such as glibc for libc6. */
export type Origin = { readonly distribution: string; readonly release: string; readonly source: string; readonly sourceVersion: string };

export type Component = {
  readonly name: string;
  readonly version: string;
  /** The package URL, by which scanners look up vulnerabilities. */
  readonly purl: string;
  /** What they use instead for software that comes from no package manager. */
  readonly cpe?: string;
  /** An SPDX expression. Debian packages have only texts. */
  readonly license: string | undefined;
  readonly texts: readonly string[];
  readonly origin?: Origin;
};

/** Also of the code that a package has vendored, such as the C sources of mimalloc. */
function licenseTexts(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[sc]e|copying|notice|unlicense)(?!.*\.([cm]?[jt]s|rs|map|json)$)/i.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((file) => !relative(folder, file).includes('node_modules/'))
    .toSorted()
    .map((file) => readFileSync(file, 'utf8').trim());
}

type Crate = {
  readonly name: string;
  readonly version: string;
  readonly license: string | null;
  readonly source: string | null;
  readonly manifest_path: string;
};

/** The crates that are linked into the data plane (`addon`) or the wheel (`python`), and Rust's standard library. */
export function crates(workspace: Workspace, library: 'addon' | 'python', architecture: Architecture): readonly Component[] {
  const target = rustTarget(architecture);
  const common = ['--locked', '--manifest-path', `native/${library}/Cargo.toml`, '--all-features'];
  const metadata = outputOf(workspace, 'cargo', 'metadata', ...common, '--format-version', '1', '--filter-platform', target);
  // The graph of `cargo metadata` has the features of the whole workspace, and so too many crates.
  const tree = outputOf(workspace, 'cargo', 'tree', ...common, '--target', target, '--edges', 'normal,no-proc-macro', '--prefix', 'none');
  const linked = new Set(tree.split('\n').map((line) => line.split(' ', 2).join(' ')));
  const [, rust = ''] = outputOf(workspace, 'rustc', '--version').split(' ');
  const rustLicense = join(outputOf(workspace, 'rustc', '--print', 'sysroot').trim(), 'share/doc/rust/licenses/Apache-2.0.txt');
  const rustTexts = existsSync(rustLicense) ? [readFileSync(rustLicense, 'utf8').trim()] : [];
  return [
    ...(JSON.parse(metadata) as { readonly packages: readonly Crate[] }).packages
      .filter(({ name, version, source }) => source !== null && linked.has(`${name} v${version}`))
      .map(({ name, version, license, manifest_path }) => ({
        name,
        version,
        purl: `pkg:cargo/${name}@${encodeURIComponent(version)}`,
        // Older crates write MIT/Apache-2.0.
        license: license?.replaceAll(/ *\/ */g, ' OR '),
        texts: licenseTexts(dirname(manifest_path)),
      })),
    { name: 'rust-std', version: rust, purl: `pkg:generic/rust-std@${rust}`, license: 'MIT OR Apache-2.0', texts: rustTexts },
  ];
}

type LockEntry = {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly dev?: boolean;
  readonly path: string;
};

function lockEntries(text: string): readonly LockEntry[] {
  const { packages } = JSON.parse(text) as { readonly packages: Record<string, Omit<LockEntry, 'name' | 'path'>> };
  // Only the entry of an alias has a name of its own.
  return Object.entries(packages).flatMap(([path, entry]) =>
    path === '' ? [] : [{ name: path.replace(/^.*node_modules\//, ''), ...entry, path }],
  );
}

function lockedPackages(source: string, isWanted: (entry: LockEntry) => boolean): readonly Component[] {
  return lockEntries(readFileSync(join(source, 'package-lock.json'), 'utf8'))
    .filter(isWanted)
    .map(({ name, version, license, path }) => ({
      name,
      version,
      purl: `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`,
      license,
      texts: licenseTexts(join(source, path)),
    }));
}

/** The packages in the console's bundle, which lists them in its own notice. To npm they are development dependencies. */
export function consolePackages({ source }: Workspace): readonly Component[] {
  const bundle = readFileSync(join(source, 'node/console/.built/bundle.json'), 'utf8');
  const { gzipped } = JSON.parse(bundle) as { readonly gzipped: Record<string, string> };
  const notice = gunzipSync(Buffer.from(gzipped['/licenses.txt'] ?? '', 'base64')).toString();
  return lockedPackages(source, ({ name, version }) => notice.includes(`\n${name} ${version} (`));
}

/** The dependencies in package.json, with theirs. Each image has a part of them. */
export function runtimePackages({ source }: Workspace): readonly Component[] {
  return lockedPackages(source, ({ dev }) => dev !== true);
}

/** The Dockerfiles record in status.d the packages from which they copy files. Copyright files refer to the licenses of base-files. */
const DEBIAN_PACKAGES = `
. /etc/os-release
cat /var/lib/dpkg/status /var/lib/dpkg/status.d/* 2>/dev/null |
  awk '/^Package:/ { name = $2; source = "" } /^Architecture:/ { arch = $2 } /^Source:/ { source = $2 " " $3 }
    /^Version:/ { print name, $2, arch, source }' |
  while read -r name rest; do
    printf '\\0%s\\n' "$ID $VERSION_ID $name $rest"
    cat "/app/licenses/$name" 2>/dev/null || cat "/usr/share/doc/$name/copyright" 2>/dev/null || true
    if [ "$name" = base-files ]; then find /usr/share/common-licenses -type f | sort | xargs -r cat; fi
  done`;

const NODE = 'node --print process.versions.node; cat /app/licenses/node 2>/dev/null || true';
const NPM_PACKAGES = 'cat /app/node_modules/.package-lock.json';

function headAndTexts(record: string): { readonly head: string; readonly texts: readonly string[] } {
  const [head = '', ...lines] = record.trim().split('\n');
  return { head, texts: lines.length === 0 ? [] : [lines.join('\n')] };
}

function debianPackage(record: string): Component {
  const { head, texts } = headAndTexts(record);
  const fields = head.replaceAll(/[()]/g, '').split(' ');
  const [distribution = '', release = '', name = '', version = '', architecture, source = name, sourceVersion = version] = fields;
  const upstream = encodeURIComponent(`${source}@${sourceVersion}`);
  const qualifiers = `arch=${architecture}&distro=${distribution}-${release}&upstream=${upstream}`;
  const purl = `pkg:deb/${distribution}/${encodeURIComponent(name)}@${encodeURIComponent(version)}?${qualifiers}`;
  return { name, version, purl, license: undefined, texts, origin: { distribution, release, source, sourceVersion } };
}

/** Node.js, the Debian packages, and those of `dependencies` that an image has. */
export function imageContents(workspace: Workspace, image: Image, dependencies: readonly Component[]): readonly Component[] {
  const script = [NODE, "printf '\\0'", NPM_PACKAGES, DEBIAN_PACKAGES].join('\n');
  const [node = '', lock = '', ...records] = readImage(workspace, image, script).split('\0');
  const installed = new Set(lockEntries(lock).map(({ name, version }) => `${name} ${version}`));
  const { head: nodeVersion, texts } = headAndTexts(node);
  const cpe = `cpe:2.3:a:nodejs:node.js:${nodeVersion}:*:*:*:*:*:*:*`;
  return [
    { name: 'node', version: nodeVersion, purl: `pkg:generic/node@${nodeVersion}`, cpe, license: 'MIT', texts },
    ...dependencies.filter(({ name, version }) => installed.has(`${name} ${version}`)),
    ...records.map(debianPackage),
  ];
}
