/** Terminal output: escapes control characters, and formats commands that can be pasted into a shell. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { printable, shellQuote } from '../../node/text/escape.ts';

export { printable };

/** A word quoted for any shell, or, if it has control characters, for bash, zsh and ksh. */
export function shellWord(word: string): string {
  if (printable(word) === word && !word.includes('\n') && !word.includes('\t')) return shellQuote(word);
  const escaped = word.replace(/[\\']/g, '\\$&').replaceAll('\n', '\\n').replaceAll('\t', '\\t');
  return `$'${printable(escaped)}'`;
}

/** A path as a user would type it: relative if it is below the current folder. */
export function typedFolder(folder: string): string {
  const relative = path.relative('', folder);
  if (relative === '') return '.';
  return relative === '..' || relative.startsWith(`..${path.sep}`) ? folder : relative;
}

/** The `openlake` command for the cluster of a data directory, as typed in the current folder. */
export function openlakeCommand(words: string, directory: string): string {
  // In another folder, npx would otherwise fetch whichever package has this name.
  const name = isInstalled() ? 'openlake' : 'npx --no-install openlake';
  const typed = typedFolder(directory);
  if (typed === '.openlake') return `${name} ${words}`;
  // A name that begins with a dash must be one word with the option.
  return `${name} ${words} ${typed.startsWith('-') ? `--data=${shellWord(typed)}` : `--data ${shellWord(typed)}`}`;
}

/** Whether the command is on the user's PATH. npm adds it to the PATH of its scripts, but not to the shell's. */
function isInstalled(): boolean {
  if (process.env['npm_execpath'] !== undefined) return false;
  const folders = (process.env['PATH'] ?? '').split(path.delimiter).filter((folder) => folder !== '');
  return folders.some((folder) => existsSync(path.join(folder, 'openlake')));
}
