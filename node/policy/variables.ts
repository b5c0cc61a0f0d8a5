/** Validates policy variables such as `${aws:username}`. The data plane substitutes the values of each request. */
import { suppliedKeys } from './condition-keys.ts';
import { PolicyError } from './policy-error.ts';

/** `${*}`, `${?}` and `${$}` are these characters themselves. */
const CHARACTERS = ['*', '?', '$'];

/** A text as it is stored. Where variables are just text, their `$` becomes the character itself. */
export function readVariables(text: string, hasVariables: boolean, place: string): string {
  if (!hasVariables) return text.replaceAll('${', '${$}{');
  for (const variable of variablesIn(text)) {
    const name = variable.toLowerCase();
    const isIt = (key: string): boolean => (key.endsWith('/') ? name.startsWith(key) && name !== key : name === key);
    if (suppliedKeys.some((key) => isIt(key.toLowerCase()))) continue;
    throw new PolicyError(`The policy variable \${${variable}} is not implemented here.`, `${place} has "${text}".`, true);
  }
  return text;
}

/** The condition keys that the variables of a text name. */
export function variablesIn(text: string): readonly string[] {
  const insides = [...text.matchAll(/\$\{([^}]*)\}/g)].map(([, inside = '']) => inside);
  return insides.filter((inside) => !CHARACTERS.includes(inside)).map((inside) => inside.split(',')[0]?.trim() ?? '');
}

/** Whether a text means only itself: no wildcards, no variables. */
export function isFixed(text: string): boolean {
  return !/[*?]|\$\{/.test(text);
}
