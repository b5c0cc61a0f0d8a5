/** The characters that web pages and word processors put in place of ASCII, and that nobody can tell from it on a screen. */

/** Sources of regular expressions with the flag `v`. */
export const ODD_SPACE = String.raw`[[\p{Z}\u0085]--[ ]]`;
export const INVISIBLE = String.raw`\p{Cf}`;
export const CURLY_QUOTE = String.raw`[\u2018-\u201f\u00ab\u00bb]`;
export const ODD_DASH = String.raw`[\u2010-\u2015\u2212]`;
export const ODD_COLON = String.raw`\uff1a`;

const KINDS = [
  { source: String.raw`[\u00a0\u2007\u202f]`, name: 'a no-break space', remedy: 'use a plain space' },
  { source: ODD_SPACE, name: 'a non-ASCII space', remedy: 'use a plain space' },
  { source: String.raw`[\u200b-\u200d\u2060\ufeff]`, name: 'a zero-width character', remedy: 'delete it' },
  { source: INVISIBLE, name: 'an invisible character', remedy: 'delete it' },
  { source: CURLY_QUOTE, name: 'a typographic quote', remedy: `enclose strings in " or '` },
  { source: ODD_DASH, name: 'a typographic dash', remedy: 'use -' },
  { source: ODD_COLON, name: 'a full-width colon', remedy: 'use :' },
] as const;

export type Pasted = {
  readonly index: number;
  /** Such as "a no-break space (U+00A0)". */
  readonly name: string;
  readonly remedy: string;
};

/** The first one in the text. */
export function findPasted(text: string): Pasted | undefined {
  const found = KINDS.flatMap(({ source, name, remedy }) => {
    const index = text.search(new RegExp(source, 'v'));
    const code = text.codePointAt(index)?.toString(16).toUpperCase().padStart(4, '0');
    return index < 0 ? [] : [{ index, name: `${name} (U+${code})`, remedy }];
  });
  return found.toSorted((left, right) => left.index - right.index)[0];
}
