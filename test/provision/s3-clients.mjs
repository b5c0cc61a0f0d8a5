/**
 * Installs the S3 clients of `test/clients` in the cache outside the repository: by default those that every run needs, and with `all` also
 * the large ones. needs.mjs lists the Debian packages.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clients } from '../clients/clients.mjs';
import { cachedFolder } from './cache.mjs';
import { buildGoProgram, goProgramFolder, runIn } from './go-program.mjs';
import { makePythonEnvironment, pythonEnvironment } from './python-clients.mjs';

const jobs = fileURLToPath(new URL('../clients/jobs/', import.meta.url));

/**
 * Where a client's own files lie: a Python environment, jars, programs, or the compiled program of a Go module. Nothing for a client that the
 * machine or the repository has.
 * @param {import('../clients/clients.mjs').Client} client
 * @returns {string | undefined}
 */
export function clientFolder({ from, program }) {
  if ('python' in from) return pythonEnvironment(from.python);
  if ('maven' in from) return cachedFolder('java', from.maven.toSorted().join(' '));
  if ('conda' in from) return cachedFolder('conda', from.conda.join(' '));
  return 'go' in from ? goProgramFolder('go-client', { source: join(jobs, program), modules: from.go }) : undefined;
}

/** Jars with all that they need, by a project that has nothing but dependencies. */
function fetchJars(folder, artifacts) {
  // Hadoop names a bundle of everything for AWS, 0.7 GB in one file. Its few parts that are used stand in the list.
  const without =
    '<exclusions><exclusion><groupId>software.amazon.awssdk</groupId><artifactId>bundle</artifactId></exclusion></exclusions>';
  const dependencies = artifacts.map((artifact) => {
    const [group, name, version] = artifact.split(':');
    return `<dependency><groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version>${without}</dependency>`;
  });
  const project = `<project><modelVersion>4.0.0</modelVersion><groupId>openlake</groupId><artifactId>client</artifactId><version>1</version>
<packaging>pom</packaging><dependencies>${dependencies.join('\n')}</dependencies></project>`;
  writeFileSync(join(folder, 'pom.xml'), project);
  runIn(folder, 'mvn', '--batch-mode', '--quiet', 'dependency:copy-dependencies', '-DincludeScope=runtime', `-DoutputDirectory=${folder}`);
}

/** @param {import('../clients/clients.mjs').Client} client */
function install(client) {
  const { from, name, program } = client;
  if ('python' in from) return makePythonEnvironment(from.python, `${name} against a cluster`);
  const folder = clientFolder(client);
  if (folder === undefined || existsSync(join(folder, 'ready'))) return;
  console.log(
    `provision: ${('maven' in from ? from.maven : 'conda' in from ? from.conda : from.go).join(', ')}: ${name} against a cluster`,
  );
  if ('go' in from) return buildGoProgram(folder, { source: join(jobs, program), modules: from.go });
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  if ('conda' in from) runIn(folder, 'micromamba', 'create', '--yes', '--prefix', folder, '--channel', 'conda-forge', ...from.conda);
  else fetchJars(folder, from.maven);
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const all = process.argv[2] === 'all';
  for (const client of clients) if (all || client.when === 'always') install(client);
}
