/** Parses the byte sizes in options, files and resources, and formats them. */
import { readWholeNumber } from './number.ts';

/** For error messages. */
export const SIZE_FORMS = 'a size such as 4096, 500GB or 2TiB';

const PREFIXES = 'kmgtpe';

/**
 * The bytes of 4096, 500G, 500gb, 1.5 TB (powers of 1,000) or 2Ti, 2TiB (powers of 1,024). Only a number with such a unit may have a
 * fraction. Undefined: it is no size, or too large to be exact.
 */
export function readSize(size: string | number): number | undefined {
  const text = String(size).trim().toLowerCase();
  const [, digits, prefix = '', binary] = /^(\d+(?:\.\d+)?)\s*([kmgtpe])(i?)b?$/.exec(text) ?? [];
  if (digits === undefined) return readWholeNumber(text) ?? readWholeNumber(/^([\d._]+)\s*(?:b|bytes?)$/.exec(text)?.[1] ?? '');
  const bytes = Math.round(Number(digits) * (binary === 'i' ? 1024 : 1000) ** (PREFIXES.indexOf(prefix) + 1));
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Bytes in the largest binary unit that keeps a digit before the point. */
export function formatSize(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = bytes < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}
