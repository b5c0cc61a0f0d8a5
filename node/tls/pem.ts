/**
 * Extracts the PEM blocks of a text, however it was saved or concatenated. Pure.
 *
 * Parsers differ: some require each boundary at the start of a line, others find it anywhere. So blocks are always re-encoded in the
 * canonical form before they are passed on.
 */

const BEGIN = /-----BEGIN ([A-Z0-9 ]+)-----/g;
/** White space, and the escaped line endings of a text that was copied out of JSON. */
const BETWEEN = /\s|\\[nr]/g;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
const LINE = /.{1,64}/g;

export type PemBlock = { readonly label: string; readonly der: Buffer };

/** The blocks with one of these labels, in order. Throws for a truncated or corrupt block instead of skipping it. */
export function pemBlocks(text: string, labels: readonly string[]): PemBlock[] {
  const begins = [...text.matchAll(BEGIN)];
  return begins.flatMap((begin, index) => {
    const [mark, label = ''] = begin;
    if (!labels.includes(label)) return [];
    const [body, end] = text.slice(begin.index + mark.length, begins[index + 1]?.index).split(`-----END ${label}-----`, 2);
    const place = `${label}, number ${index + 1} in the text,`;
    if (end === undefined) throw new Error(`${place} has no END line`);
    const content = (body ?? '').replace(BETWEEN, '');
    if (!BASE64.test(content)) throw new Error(`${place} is not valid base64`);
    return [{ label, der: Buffer.from(content, 'base64') }];
  });
}

/** One block, ending with a line break. */
export function toPem({ label, der }: PemBlock): string {
  const lines = der.toString('base64').match(LINE) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ''].join('\n');
}
