/**
 * Suggests the intended key for an unknown one.
 *
 * The user may have written a secret in place of a key, so a key is quoted only if it looks like one.
 */
import leven from 'leven';
import { findPasted } from '../text/pasted.ts';

/** Longer ones are no misspelt keys of ours, and comparing them would take long. */
const MAX_KEY_CHARACTERS = 31;

/** The key as a message may name it. */
export function shownKey(key: string): string {
  if (key.length <= MAX_KEY_CHARACTERS && /^[A-Za-z][-\w ./]*$/.test(key)) return key;
  const pasted = findPasted(key);
  return `(a key of ${key.length} characters${pasted === undefined ? '' : `, with ${pasted.name}`})`;
}

/** The nearest of the known keys, else where this one belongs, else all known ones. */
export function expectedKey(key: string, options: { readonly known: readonly string[]; readonly elsewhere: readonly string[] }): string {
  if (options.elsewhere.length > 0) return options.elsewhere.join(' or ');
  const near = nearestKey(key, options.known);
  return near === undefined ? `one of ${options.known.toSorted().join(', ')}` : `${near} (the nearest known key)`;
}

/** The known key with the smallest edit distance, if it is near enough to be what was meant. */
export function nearestKey(key: string, known: readonly string[]): string | undefined {
  if (key.length > 2 * MAX_KEY_CHARACTERS) return undefined;
  let best: { readonly name: string; readonly distance: number } | undefined;
  for (const name of known) {
    const distance = leven(key.toLowerCase(), name.toLowerCase());
    if (best === undefined || distance < best.distance) best = { name, distance };
  }
  if (best === undefined) return undefined;
  return best.distance <= Math.max(2, Math.ceil(best.name.length / 2)) ? best.name : undefined;
}
