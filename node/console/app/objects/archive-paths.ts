/** The paths of keys in an archive. None leaves the folder that it is extracted into, and none overwrites another. */

/** Below the 255 bytes of common file systems, with room for a number. */
const MAX_NAME_BYTES = 240;
/** Windows separates with a backslash. */
const UNSAFE = /[\p{Cc}\u202a-\u202e\u2066-\u2069\\]/gu;

function safeName(name: string): string {
  const bytes = new TextEncoder().encode(name);
  // A long name keeps its extension, and loses a character that the cut divides.
  const short = bytes.length <= MAX_NAME_BYTES ? name : new TextDecoder().decode(bytes.slice(-MAX_NAME_BYTES)).replace(/^\ufffd+/, '');
  // Windows drops the dots and spaces that end a name, and reads `C:` as a drive.
  return short
    .replace(/^[. ]*$/, (dots) => '_'.repeat(dots.length || 1))
    .replace(/^([a-z]):/i, '$1_')
    .replace(UNSAFE, '_');
}

/** What macOS and Windows take for the same path. */
const folded = (path: string): string =>
  path
    .normalize()
    .toLowerCase()
    .replace(/[. ]+(?=\/|$)/g, '');

const numbered = (path: string, number: number): string => path.replace(/(?<=[^/])(\.[^./]{1,8})?$/, ` (${number})$1`);

/** `name`: a key without the open folder. A folder's ends with a slash, and so does its path. */
type Named = { readonly name: string; readonly isFolder: boolean };

/** In the order of `entries`. */
export function archivePaths(entries: readonly Named[]): string[] {
  const paths = entries.map(
    ({ name, isFolder }) => (isFolder ? name.slice(0, -1) : name).split('/').map(safeName).join('/') + (isFolder ? '/' : ''),
  );
  // A key can be both an object and the folder of others.
  const taken = new Set(paths.flatMap((path) => [...path.matchAll(/\//g)].map(({ index }) => folded(path.slice(0, index)))));
  const claim = (path: string): boolean => !taken.has(folded(path)) && Boolean(taken.add(folded(path)));
  // Keys that are valid paths have the first choice.
  const isKept = paths.map((path, index) => path.endsWith('/') || (path === entries[index]?.name && claim(path)));
  const lastNumbers = new Map<string, number>();
  return paths.map((path, index) => {
    if (isKept[index] === true || claim(path)) return path;
    let number = lastNumbers.get(folded(path)) ?? 1;
    do number += 1;
    while (!claim(numbered(path, number)));
    lastNumbers.set(folded(path), number);
    return numbered(path, number);
  });
}
