/**
 * The list of conformance tests that fail here, each under a reason, and how results are held against it: what fails must be listed, and what
 * is listed must fail.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The outcome of one test; without an error it passed. */
export type Result = { readonly name: string; readonly error?: string };

type Line = { readonly pattern: string; readonly number: number; readonly mayPass: boolean; readonly fits: (name: string) => boolean };

/** The lines of the list: the name of a test, with `*` for any letters. Reasons begin with `#`. `?` marks a test whose random input decides. */
export function readList(text: string): readonly Line[] {
  return text.split('\n').flatMap((line, index) => {
    const pattern = line.trim();
    if (pattern === '' || pattern.startsWith('#')) return [];
    const shape = new RegExp(`^${pattern.replace(/^\?/, '').replaceAll('*', '.*')}$`);
    return [{ pattern, number: index + 1, mayPass: pattern.startsWith('?'), fits: (name) => shape.test(name) }];
  });
}

export const expectedFailures = readList(readFileSync(join(import.meta.dirname, 'expected-failures.txt'), 'utf8'));

/** What does not fit the list, one line each. `isWhole`: all tests ran, so each line of the list must be about one of them. */
export function compare(results: readonly Result[], list: readonly Line[], isWhole: boolean): readonly string[] {
  const surprises = results.flatMap(({ name, error }) => {
    const lines = list.filter((line) => line.fits(name));
    const places = lines.map((line) => `${line.pattern} (line ${line.number})`).join(' and ');
    if (lines.length > 1) return [`${name} stands twice in the list: ${places}`];
    if (lines[0]?.mayPass === false && error === undefined) return [`${name} passes: take it out of the list, ${places}`];
    return lines.length === 0 && error !== undefined ? [`${name} fails: ${error}`] : [];
  });
  const unused = list.filter((line) => isWhole && !results.some(({ name }) => line.fits(name)));
  return [...surprises, ...unused.map((line) => `${line.pattern} (line ${line.number}) is no test of the suite`)];
}
