/** The oldest release whose nodes work beside this one, and with its operator and commands. */

export const OLDEST_RELEASE = '0.6.0';

/** A prerelease counts as its release. Undefined if the text names no release. */
function numbersOf(version: string): readonly number[] | undefined {
  return /^(\d+)\.(\d+)\.(\d+)(?:[-+]|$)/.exec(version)?.slice(1).map(Number);
}

/** False if `version` names no release. */
export function isTooOld(version: string | undefined): boolean {
  const oldest = numbersOf(OLDEST_RELEASE) ?? [];
  const differences = numbersOf(version ?? '')?.map((number, index) => number - (oldest[index] ?? 0));
  return (differences?.find((difference) => difference !== 0) ?? 0) < 0;
}

/** False if `version` names no release. */
export function isSupported(version: string | undefined): boolean {
  return numbersOf(version ?? '') !== undefined && !isTooOld(version);
}
