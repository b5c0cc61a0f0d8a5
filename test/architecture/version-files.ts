/**
 * Copies the version of package.json into the files whose formats cannot refer to it.
 *
 *     node test/architecture/version-files.ts        part of `npm run generate`
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSource, root, sourceFiles } from './sources.ts';

export const { version } = JSON.parse(readSource('package.json')) as { readonly version: string };

/** Files, and what precedes the version in each. */
const PLACES: readonly (readonly [files: RegExp, before: RegExp])[] = [
  [/^package-lock\.json$/, /"name": "openlake",\s+"version": "/],
  [/^native\/Cargo\.toml$/, /^version = "/],
  [/^native\/Cargo\.lock$/, /^name = "openlake-.+"\nversion = "/],
  [/^helm\/\w+\/Chart\.yaml$/, /^(?:version|appVersion): /],
  [/^Dockerfile\./, /^ARG VERSION=|openlake\/\w+:/],
  [/^helm\/manifests\/operator\.yaml$/, /kubernetes\.io\/version: "|chart: openlake-operator-|openlake\/operator:/],
  [/^(helm\/examples\/(?!trial-team)[\w-]+|crds\/examples\/(?!team)[\w-]+)\.yaml$/, /^ {2}version: "/],
  [/^helm\/examples\/(argocd\/application|repository\/(cluster|flux)\/\w+)\.yaml$/, /^ +(?:version|tag|targetRevision): "/],
];

/** In commands and examples of the manual: image tags, release files, and the version of a resource or chart. */
const IN_PAGES = /openlake\/\$?\w+:|\bopenlake[a-z_-]*-|^ {2}version: "|"version": "|--version |^VERSION=/;

function stamped(text: string, before: RegExp): string {
  return text.replaceAll(new RegExp(`(${before.source})\\d+\\.\\d+\\.\\d+`, 'gm'), (_, start: string) => start + version);
}

/** Path, relative to the root, and text of every file that may name the version. */
export function versionFiles(): ReadonlyMap<string, string> {
  const texts = new Map(sourceFiles(/^(README|docs\/.*)\.md$/).map((path) => [path, stamped(readSource(path), IN_PAGES)]));
  for (const [files, before] of PLACES) {
    for (const path of sourceFiles(files)) {
      const text = stamped(readSource(path), before);
      if (!text.includes(version)) throw new Error(`${path} has no version after ${before}`);
      texts.set(path, text);
    }
  }
  return texts;
}

if (import.meta.main) for (const [path, text] of versionFiles()) if (text !== readSource(path)) writeFileSync(join(root, path), text);
