/** `npm run release`: builds the files of a release into one folder, and publishes its images and charts. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { lockTarget } from '../../native/build-lock.mjs';
import { type Architecture, NAMES } from './architectures.ts';
import { buildDataPlane, buildWheel, withBuildTools } from './binaries.ts';
import { type Component, consolePackages, crates, imageContents, runtimePackages } from './components.ts';
import { claimFolder, filesIn, replaceRelease, sha256Of, writeChecksums } from './folder.ts';
import { buildImage, type ImageName, writeImageArchive } from './images.ts';
import { writeKubernetesFiles } from './kubernetes-files.ts';
import { addDataPlane, compileJavaScript, packNpmPackage } from './npm-package.ts';
import { checkMachine, readOptions, USAGE } from './options.ts';
import { type Artifact, renderLicenses, renderSbom } from './sbom.ts';
import { prepareWorkspace, ReleaseError, type Workspace } from './workspace.ts';

const checkout = join(import.meta.dirname, '..', '..');

/** The Dockerfiles, package.json and maturin include the file by this name. */
const LICENSES = 'LICENSE-THIRD-PARTY.txt';

const say = (text: string): void => console.error(`release: ${text}`);

/** The steps that take seconds come first, so that they fail early. */
function build(workspace: Workspace, architectures: readonly Architecture[], buildArguments: readonly string[]): void {
  const { source, files } = workspace;
  say('charts and manifests');
  writeKubernetesFiles(workspace);

  say('control plane and console');
  compileJavaScript(workspace);
  const linkedInto = (library: 'addon' | 'python'): readonly Component[] =>
    architectures.flatMap((architecture) => crates(workspace, library, architecture));
  const inPackage = [...linkedInto('addon'), ...consolePackages(workspace)];
  const dependencies = runtimePackages(workspace);
  writeFileSync(join(source, LICENSES), renderLicenses([...inPackage, ...dependencies]));
  writeFileSync(join(source, 'native/python', LICENSES), renderLicenses(linkedInto('python')));
  for (const folder of [files, join(source, 'native/python')]) copyFileSync(join(source, 'LICENSE'), join(folder, 'LICENSE'));
  copyFileSync(join(source, 'SOURCES.md'), join(files, 'SOURCES.md'));

  for (const architecture of architectures) {
    say(`operator image for ${architecture}`);
    buildImage(workspace, { name: 'operator', architecture }, buildArguments);
  }
  for (const architecture of architectures) {
    say(`data plane for ${architecture}`);
    const dataPlane = buildDataPlane(workspace, architecture);
    addDataPlane(workspace, architecture, dataPlane);
    say(`node image for ${architecture}`);
    buildImage(workspace, { name: 'node', architecture }, [...buildArguments, `DATA_PLANE=${dataPlane}`]);
    say(`Python wheel for ${architecture}`);
    // `pip install ./openlake_client-*.whl` fails if it matches the wheel of another architecture too.
    buildWheel(workspace, architecture, architecture === 'amd64' || architectures.length === 1 ? files : join(files, architecture));
  }
  say('image archives and npm package');
  for (const name of ['operator', 'node'] as const) writeImageArchive(workspace, name, architectures);
  packNpmPackage(workspace);

  say('SBOM, licenses and checksums');
  const artifact = (name: RegExp, type: Artifact['type'], components: readonly Component[]): Artifact => {
    const file = filesIn(files).find((other) => name.test(other)) ?? '';
    return { file, type, sha256: sha256Of(join(files, file)), components };
  };
  const inImages = (name: ImageName): readonly Component[] =>
    architectures.flatMap((architecture) => imageContents(workspace, { name, architecture }, dependencies));
  const artifacts = [
    artifact(/^openlake-node-.*\.tar$/, 'container', [...inPackage, ...inImages('node')]),
    artifact(/^openlake-operator-.*\.tar$/, 'container', inImages('operator')),
    artifact(/^openlake-\d.*\.tgz$/, 'application', inPackage),
    ...architectures.map((architecture) =>
      artifact(new RegExp(`${NAMES[architecture].machine}\\.whl$`), 'library', crates(workspace, 'python', architecture)),
    ),
  ];
  writeFileSync(join(files, 'sbom.cdx.json'), renderSbom(workspace, artifacts, new Date()));
  writeFileSync(join(files, LICENSES), renderLicenses(artifacts.flatMap(({ components }) => components)));
  writeChecksums(files);
}

/** The script prints its own errors. */
function runPushScript(folder: string, ...words: readonly string[]): boolean {
  return spawnSync('sh', [join(folder, 'push.sh'), ...words], { stdio: 'inherit' }).status === 0;
}

async function release(): Promise<void> {
  const { env } = process;
  const { help, push, architectures, ...options } = readOptions(process.argv.slice(2));
  if (help) return console.log(USAGE);
  if (push !== undefined && !runPushScript(import.meta.dirname, '--check', push)) throw new ReleaseError('cannot use --push');
  // npm runs scripts in the checkout, wherever it was called.
  const out = options.out === undefined ? join(checkout, '.release') : resolve(env['INIT_CWD'] ?? '', options.out);
  claimFolder(out);
  checkMachine(checkout, architectures, env);
  const cache = resolve(env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'openlake', 'release');
  if ((await lockTarget(cache, 0)) === 'busy') throw new ReleaseError(`another release is being built in ${cache}`);

  const prepared = prepareWorkspace(checkout, { cache, out, env });
  if (prepared.revision.endsWith('-dirty')) say('the checkout has uncommitted changes, which the release includes');
  const workspace = withBuildTools(prepared);
  build(workspace, architectures, options['build-arg']);
  replaceRelease(out, workspace.files);
  say(`OpenLake ${workspace.version} is in ${out}, built from commit ${workspace.revision}`);
  if (push !== undefined && !runPushScript(out, push)) {
    throw new ReleaseError(`the folder is complete, but not published: run 'sh push.sh ${push}' in it to try again`);
  }
}

await release().catch((error: unknown) => {
  if (!(error instanceof ReleaseError)) throw error;
  say(error.message);
  process.exitCode = 1;
});
