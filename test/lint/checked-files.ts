/** The files that the type check of JavaScript and shellcheck read: all but those that are listed as older than the check. */
import { readSource, sourceFiles } from '../architecture/sources.ts';

export const OLDER_FILES: ReadonlySet<string> = new Set(readSource('test/lint/older-files.txt').match(/^[^#\n].*/gm));

/** A script without an extension is one of CI. */
export function checkedShellScripts(): readonly string[] {
  return sourceFiles(/\.(sh|bash)$|^\.ci\/[^.]+$/).filter((path) => !OLDER_FILES.has(path));
}

/** The errors in the plain output of tsc, without those in older files. An error continues on indented lines. */
export function errorsOfCheckedFiles(output: string): readonly string[] {
  const errors = output.match(/^\S.*(\n[ \t].*)*/gm) ?? [];
  return errors.filter((error) => !OLDER_FILES.has(error.slice(0, error.indexOf('('))));
}
