/** Checks the values of a benchmark's options. Each function throws an Error that names the option. */

export function multipleOf(step: number, option: string, text: string, most: number): number {
  const value = Number(text);
  if (value >= step && value <= most && value % step === 0) return value;
  throw new Error(`--${option} is '${text}': expected ${step === 1 ? 'an integer' : `a multiple of ${step}`} from ${step} to ${most}`);
}

export function oneOf(what: string, text: string, choices: readonly string[]): string {
  if (choices.includes(text)) return text;
  throw new Error(`${what} is '${text}': expected one of ${choices.join(', ')}`);
}
