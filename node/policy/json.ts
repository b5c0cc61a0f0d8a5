/** Parses policy JSON and rejects duplicate keys. JSON.parse would silently drop the first value: a Deny, or part of a Condition. */
import { PolicyError } from './policy-error.ts';

export type Json = string | number | boolean | null | readonly Json[] | JsonObject;
export type JsonObject = { readonly [name: string]: Json };

/** The values of a condition are nested five levels deep. */
const MAX_DEPTH = 10;

/** Texts, with the colon behind those that are names; brackets; white space between them. */
const TOKENS = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}[\]]|\s+/g;

/** Reads a document whose first character must be `{`. */
export function parseObject(text: string): JsonObject {
  if (!text.startsWith('{')) {
    throw new PolicyError("Policies must be valid JSON and the first byte must be '{'", `The policy begins with "${text.slice(0, 20)}".`);
  }
  try {
    const object = JSON.parse(text) as JsonObject;
    checkTexts(text);
    return object;
  } catch (error) {
    throw error instanceof SyntaxError ? invalidJson(error.message) : error;
  }
}

export function invalidJson(detail: string): PolicyError {
  return new PolicyError('This policy contains invalid Json', detail);
}

/** Scans the source of a valid document for problems that parsing would hide. */
function checkTexts(document: string): void {
  const around: Set<string>[] = [];
  for (const [token, string, colon] of document.matchAll(TOKENS)) {
    if (token === '{' || token === '[') around.push(new Set());
    else if (token === '}' || token === ']') around.pop();
    if (around.length > MAX_DEPTH) throw invalidJson(`The policy has more than ${MAX_DEPTH} levels of nesting.`);
    if (string === undefined) continue;
    const text = JSON.parse(string) as string;
    if (/\p{Surrogate}/u.test(text)) throw invalidJson(`${string} has an unpaired surrogate, expected both \\u escapes of the pair.`);
    if (colon === undefined) continue;
    if (around.at(-1)?.has(text) === true) {
      throw new PolicyError(`Statement/policy already has instance of ${text}`, `"${text}" appears twice in one object, expected once.`);
    }
    around.at(-1)?.add(text);
  }
}

/** The length in bytes without the white space between texts, which AWS does not count. */
export function compactBytes(document: string): number {
  const compact = document.replace(TOKENS, (token, string?: string) =>
    string === undefined ? token.trim() : string + token.slice(string.length).trim(),
  );
  return new TextEncoder().encode(compact).length;
}
