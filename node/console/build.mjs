/**
 * Bundles the browser code (app/) into .built/bundle.json, which bundle.ts reads. Does nothing if no input has changed.
 *
 * The bundle is one file, so that a rename replaces it atomically under running nodes and concurrent builds.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

const folder = dirname(fileURLToPath(import.meta.url));
const root = join(folder, '..', '..');
const output = join(folder, '.built', 'bundle.json');

/** The lock file stands for everything below node_modules. */
const SETTINGS = ['package-lock.json', 'tsconfig.json', 'node/console/app/tsconfig.json', 'node/console/build.mjs'];

/** Other scripts are rendered in the system's fonts. */
const latinFonts = {
  name: 'latin fonts',
  setup(build) {
    build.onLoad({ filter: /@fontsource-variable.*\.css$/ }, ({ path }) => {
      const faces = readFileSync(path, 'utf8').match(/@font-face\s*\{[^}]*\}/g) ?? [];
      return { contents: faces.filter((face) => face.includes('-latin-')).join('\n'), loader: 'css' };
    });
  },
};

const pathOf = (file) => `/assets/${basename(file.path)}`;

/** PDF.js, and what it loads on demand: decoders for scans, the encodings of CJK fonts, and the two fonts that systems lack. */
function pdfLibrary() {
  const place = join(root, 'node_modules/pdfjs-dist');
  const { version } = JSON.parse(readFileSync(join(place, 'package.json'), 'utf8'));
  const filesOf = (pattern) =>
    ['wasm', 'cmaps', 'standard_fonts']
      .flatMap((part) => readdirSync(join(place, part)).map((name) => `${part}/${name}`))
      .filter((path) => pattern.test(path));
  const sources = [
    ...['pdf', 'pdf.worker'].map((name) => [`${name}.js`, `legacy/build/${name}.min.mjs`]),
    ...filesOf(/_nowasm_fallback\.js$|\.bcmap$|Foxit(Symbol|Dingbats)/).map((path) => [path, path]),
  ];
  return {
    files: sources.map(([path, source]) => [`/assets/pdfjs-${version}/${path}`, readFileSync(join(place, source))]),
    notices: filesOf(/LICENSE(.*(JBIG2|OPENJPEG|FOXIT))?$/).map(
      (path) => `pdfjs-dist ${version}, ${path}\n\n${readFileSync(join(place, path), 'utf8').trim()}`,
    ),
  };
}

function hashOf(sources) {
  const hash = createHash('sha256');
  for (const source of sources) hash.update(`\0${source}\0`).update(existsSync(join(root, source)) ? readFileSync(join(root, source)) : '');
  return hash.digest('hex');
}

function isCurrent() {
  try {
    const { sources, hash } = JSON.parse(readFileSync(output, 'utf8'));
    return hash === hashOf(sources);
  } catch {
    return false;
  }
}

/** The license of every package that has code in the bundle. */
function licenseNotices(inputs, others) {
  const packages = new Set(inputs.flatMap((input) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? []));
  const notices = [...packages]
    .toSorted((one, other) => one.localeCompare(other, 'en'))
    .map((place) => {
      const { name, version, license } = JSON.parse(readFileSync(join(root, place, 'package.json'), 'utf8'));
      const files = readdirSync(join(root, place)).filter((file) => /^(licen[sc]e|notice)/i.test(file));
      return [`${name} ${version} (${license})`, ...files.map((file) => readFileSync(join(root, place, file), 'utf8').trim())].join('\n\n');
    });
  return ['The OpenLake console contains the following software.', ...notices, ...others].join(`\n\n${'-'.repeat(80)}\n\n`);
}

async function buildBundle() {
  const { build } = await import('esbuild');
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['node/console/app/main.tsx', 'node/console/app/favicon.svg'],
    outdir: 'assets',
    publicPath: '/assets',
    entryNames: '[name]-[hash]',
    loader: { '.woff2': 'file', '.svg': 'copy' },
    define: { 'process.env.NODE_ENV': '"production"' },
    plugins: [latinFonts],
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['es2022', 'chrome120', 'firefox121', 'safari17'],
    legalComments: 'none',
    preserveSymlinks: true,
    metafile: true,
    write: false,
    logLevel: 'warning',
  });
  const inputs = Object.keys(metafile.inputs).filter((input) => existsSync(join(root, input)));
  const sources = [...SETTINGS, ...inputs.filter((input) => !input.includes('node_modules/'))];
  const [script, style, icon] = ['.js', '.css', '.svg'].map((type) => pathOf(outputFiles.find(({ path }) => extname(path) === type)));
  const pdf = pdfLibrary();
  const contents = [
    ...outputFiles.map((file) => [pathOf(file), file.contents]),
    ...pdf.files,
    ['/licenses.txt', licenseNotices(inputs, pdf.notices)],
  ];
  const gzipped = Object.fromEntries(contents.map(([path, content]) => [path, gzipSync(content, { level: 9 }).toString('base64')]));
  mkdirSync(dirname(output), { recursive: true });
  const draft = `${output}.${process.pid}`;
  writeFileSync(draft, JSON.stringify({ hash: hashOf(sources), sources, script, style, icon, gzipped }));
  renameSync(draft, output);
}

if (!isCurrent()) {
  await buildBundle().catch((error) => {
    // esbuild has printed its own errors.
    console.error(`openlake: cannot build the console: ${error.message.split('\n')[0]}`);
    process.exitCode = 1;
  });
}
