/** Requests that a caller's policies suggest. They are only candidates: the evaluator decides each. */
import type { AccessTerms } from '../engine/addon.ts';
import { S3_ARN_START } from '../policy/wildcards.ts';
import { escapedLines } from '../text/lines.ts';
import type { PermissionQuery } from './contract.ts';

/** Bounds the work for one bucket or question. */
const MAX_EXAMPLES = 32;
/** What a wildcard is replaced with. */
const SOME_NAME = 'x';
const TAG = 's3:RequestObjectTag/';
const TAG_KEYS = 's3:RequestObjectTagKeys';
const TOKEN = /\$\{([^},]*)(?:,\s*'([^']*)')?[^}]*\}|[*?]|./gs;

type Caller = Pick<AccessTerms, 'principal' | 'contextEntries'>;

/** `pattern`: with its variables replaced. `text`: one that it matches. `stem`: what all that it matches begin with. */
export type Example = { readonly pattern: string; readonly text: string; readonly stem: string };

export const some = (texts: readonly string[]): readonly string[] => [...new Set(texts)].slice(0, MAX_EXAMPLES);

function exampleOf(written: string, { contextEntries }: Caller): Example {
  const lookUp = (name: string): string | undefined =>
    contextEntries.find((_, index) => index % 2 === 1 && contextEntries[index - 1]?.toLowerCase() === name.trim().toLowerCase());
  let [pattern, text] = ['', ''];
  let stem: string | undefined;
  for (const [token, variable, fallback] of written.matchAll(TOKEN)) {
    const isWildcard = token === '*' || token === '?';
    // The variables `*`, `?` and `$` stand for these characters.
    const literal = variable === undefined ? token : (lookUp(variable) ?? fallback ?? variable);
    if (isWildcard) stem ??= text;
    pattern += literal;
    text += isWildcard ? SOME_NAME : literal;
  }
  return { pattern, text, stem: stem ?? text };
}

/**
 * Without the statements about other users and roles, and first those whose conditions name the caller. A bucket policy can have a
 * statement for each of more users than there are examples.
 */
export function statementsFor(statements: string, { principal }: Caller): readonly string[] {
  const own = principal.toLowerCase();
  const name = own.split(' ').at(-1);
  const isForOthers = (statement: string): boolean => {
    const named = escapedLines.values(statement, 'who').map((who) => who.toLowerCase());
    return named.length > 0 && named.every((who) => who !== own && /^(user|role) /.test(who));
  };
  const namesCaller = (statement: string): boolean =>
    escapedLines.values(statement, 'is').some((value) => value.toLowerCase().split('/').at(-1) === name);
  const all = statements.split(/^(?=(?:allow|deny)\n)/m).filter((statement) => !isForOthers(statement));
  return [...all.filter(namesCaller), ...all.filter((statement) => !namesCaller(statement))];
}

/** One for each resource of these encoded statements. NotResource counts as `*`, and as its patterns, which a Deny leaves open. */
export function resourceExamples(statements: string, caller: Caller): readonly Example[] {
  const own = statementsFor(statements, caller).join('');
  const excepted = escapedLines.values(own, 'resource-not');
  const others = excepted.length === 0 ? [] : ['*', ...excepted];
  return [...escapedLines.values(own, 'resource'), ...others].map((resource) =>
    exampleOf(resource.replace(S3_ARN_START, 'arn:aws:s3:::'), caller),
  );
}

/** One for each value that these encoded statements compare a condition key with. */
export function conditionExamples(statements: string, key: string, caller: Caller): readonly Example[] {
  return [
    ...statementsFor(statements, caller)
      .join('')
      .matchAll(/^if \S+ (.+)\n((?:is .*\n)+)/gm),
  ]
    .flatMap(([, name = '', lines = '']) => (name.toLowerCase() === key.toLowerCase() ? escapedLines.values(lines, 'is') : []))
    .map((value) => exampleOf(value, caller));
}

/** For each statement with conditions on a request's tags, the condition keys of tags that it names. */
function tagExamples(statements: string, caller: Caller): readonly Readonly<Record<string, string>>[] {
  return statementsFor(statements, caller).flatMap((statement) => {
    const named = [...statement.matchAll(/^if \S+ s3:RequestObjectTag\/(.+)$/gim)].map(([, key = '']) => key);
    const keys = [...conditionExamples(statement, TAG_KEYS, caller).map(({ text }) => text), ...named];
    const tags = some(keys).map((key) => [TAG + key, conditionExamples(statement, TAG + key, caller)[0]?.text ?? SOME_NAME] as const);
    return keys[0] === undefined ? [] : [{ ...Object.fromEntries(tags), [TAG_KEYS]: keys[0] }];
  });
}

/** The requests to try for a question with `hasWildcards`. */
export function instancesOf(query: PermissionQuery, statements: string, caller: Caller): readonly PermissionQuery[] {
  const { action, resource, context = {} } = query;
  const names = resource.endsWith('*') ? resourceExamples(statements, caller).map(({ text }) => text.split(/[:/]/).at(-1) ?? '') : [];
  const ofResource = some(names.filter((name) => name !== '')).map((name) => ({ action, resource: resource.slice(0, -1) + name, context }));
  const ofContext = Object.keys(context)
    .filter((key) => context[key] === '*')
    .flatMap((key) =>
      some(conditionExamples(statements, key, caller).map(({ text }) => text)).map((value) => ({
        action,
        resource,
        context: { ...context, [key]: value },
      })),
    );
  const ofTags =
    `${TAG}*` in context ? tagExamples(statements, caller).map((tags) => ({ action, resource, context: { ...context, ...tags } })) : [];
  return [...ofResource, ...ofContext, ...ofTags].slice(0, MAX_EXAMPLES);
}
