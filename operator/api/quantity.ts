/** Sizes in resources. */
import { readSize } from '../../node/text/size.ts';

/** The forms that `readSize` accepts, as far as a schema can check them: 4096, 8Gi, 8GiB, 500G, 1.5 TB. */
export const SIZE_PATTERN = '^[0-9]+(([.][0-9]+)? ?[kKmMgGtTpP][iI]?| ?)[bB]?$';

/** The bytes of a size whose form the schema has checked. NaN if it is too large to be exact. */
export function parseBytes(quantity: string): number {
  return readSize(quantity) ?? Number.NaN;
}

const DECIMAL_EXPONENTS: Readonly<Record<string, number>> = { n: -9, u: -6, m: -3, k: 3, M: 6, G: 9, T: 12, P: 15, E: 18 };

/** The value of a Kubernetes quantity, such as 500m, 8Gi or 1e3. NaN if it is none. */
export function readQuantity(quantity: string): number {
  const [, number, prefix = '', binary] = /^(.+?)(?:([numkKMGTPE])(i)?)?$/.exec(quantity) ?? [];
  return Number(number) * (binary === undefined ? 10 ** (DECIMAL_EXPONENTS[prefix] ?? 0) : 1024 ** ('KMGTPE'.indexOf(prefix) + 1));
}

/** Whether Kubernetes can parse it. It knows fewer units than `readSize`. */
export function isQuantity(quantity: string | number): boolean {
  return typeof quantity === 'number' || /^[-+]?(?=.)\d*\.?\d*([KMGTPE]i|[numkMGTPE]|[eE][-+]?\d+)?$/.test(quantity.trim());
}

/** A CEL expression for the Kubernetes quantity of a field that matches `SIZE_PATTERN`. */
export function celQuantity(field: string): string {
  const suffixes = "replace('B', '').replace(' ', '').replace('K', 'k').replace('kI', 'KI').replace('I', 'i')";
  return `quantity(${field}.upperAscii().${suffixes})`;
}
