/** Parses DER, the binary encoding of certificates, as strictly as the data plane does. Pure. */

export type DerElement = { readonly tag: number; readonly content: Buffer };

/** The data plane reads no longer elements. */
const LONGEST = 0xfffe;

/** The consecutive elements in `bytes`. Throws for invalid DER. */
export function readDer(bytes: Buffer): DerElement[] {
  const elements: DerElement[] = [];
  for (let offset = 0; offset < bytes.length;) {
    const tag = bytes[offset] ?? 0;
    const { length, start } = readLength(bytes, offset + 1);
    const end = start + length;
    if ((tag & 0x1f) === 0x1f || length > LONGEST || end > bytes.length) throw notDer();
    elements.push({ tag, content: bytes.subarray(start, end) });
    offset = end;
  }
  return elements;
}

/** The one element that is all there is, which must have this tag. */
export function onlyElement(bytes: Buffer, tag: number): Buffer {
  const [element, ...others] = readDer(bytes);
  if (element?.tag !== tag || others.length > 0) throw notDer();
  return element.content;
}

/** A BOOLEAN in its canonical encoding; false if it is absent. */
export function readTruth(element: DerElement | undefined): boolean {
  if (element?.tag !== 0x01) return false;
  const value = element.content.toString('hex');
  if (value !== 'ff' && value !== '00') throw notDer();
  return value === 'ff';
}

/** An object identifier in dotted notation: 2.5.29.17. */
export function objectIdentifier(content: Buffer): string {
  const numbers: number[] = [];
  let current = 0;
  for (const byte of content) {
    current = current * 128 + (byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(current);
    current = 0;
  }
  const [first = 0, ...rest] = numbers;
  const top = Math.min(2, Math.floor(first / 40));
  return [top, first - top * 40, ...rest].join('.');
}

export function notDer(): Error {
  return new Error('it is not valid DER');
}

function readLength(bytes: Buffer, at: number): { readonly length: number; readonly start: number } {
  const first = bytes[at] ?? 0xff;
  if (first < 0x80) return { length: first, start: at + 1 };
  const count = first - 0x80;
  if (count < 1 || count > 4 || at + count >= bytes.length) throw notDer();
  const length = bytes.readUIntBE(at + 1, count);
  // DER requires the shortest encoding of a length.
  if (length < (count === 1 ? 0x80 : 256 ** (count - 1))) throw notDer();
  return { length, start: at + 1 + count };
}
