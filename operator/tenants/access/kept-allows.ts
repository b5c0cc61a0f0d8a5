/**
 * The Allows that stay in place of a user's invalid policies, which have no names and can move in their list. Pure.
 *
 * They are chosen once, among those that disappear in the change that brings the mistake. A mark that is stored with them lists their
 * hashes, so they are known in any position and between any two writes, and no Allow that is removed later can be taken for one of them.
 */
import { hash } from 'node:crypto';
import { except, isAllow, type JsonStatement, keyOf, userStatementsOf, valuesOf } from '../../../node/policy/json-statements.ts';

type Policy = { readonly name: string; readonly text: string };
type Statements = readonly JsonStatement[];

const MARK = 'arn:aws:sts:::invalid-policy/';
const idOf = (text: string): string => hash('sha256', text).slice(0, 12);
const wordsOf = (text: string): ReadonlySet<string> => new Set(text.match(/[\w-]+/g));
export const isMark = ({ Resource }: JsonStatement): boolean => valuesOf(Resource).some((arn) => arn.startsWith(MARK));

/** The fraction of the statement's words that the text lacks. */
function distance(statement: JsonStatement, text: string): number {
  const [words, present] = [[...wordsOf(keyOf(statement))], wordsOf(text)];
  return words.filter((word) => !present.has(word)).length / words.length;
}

/** With the mark, which grants nothing: every user may call its action. `valid`: the statements of the user's other policies. */
export function keptAllows({ name, text }: Policy, invalid: readonly Policy[], stored: readonly Policy[], valid: Statements): Statements {
  const all = stored.flatMap((policy) => userStatementsOf(policy.text).map((one) => ({ one, from: policy.name })));
  const marks = all.flatMap(({ one }) => valuesOf(one['Resource']));
  const markOf = (policy: string): string => marks.filter((arn) => arn.startsWith(MARK + idOf(policy))).join();
  const isListed = (one: JsonStatement, policy: string): boolean => markOf(policy).includes(idOf(keyOf(one)));
  const removed = all.filter(({ one }) => isAllow(one) && !isMark(one) && except([one], valid).length > 0);
  const unlisted = removed.filter(({ one }) => !invalid.some((policy) => isListed(one, policy.text)));
  const added = valid.map(keyOf).filter((key) => !all.some(({ one }) => keyOf(one) === key));
  // Each statement replaces the closest one, and keeps its whole policy. From another position, a new valid statement must not be closer.
  const sourceOf = (part: string): string | undefined =>
    unlisted
      .map(({ one, from }) => ({ one, from, gap: distance(one, part) }))
      .filter(({ one, from, gap }) => from === name || (gap < 1 && added.every((other) => distance(one, other) >= gap)))
      .toSorted((a, b) => a.gap - b.gap || Number(b.from === name) - Number(a.from === name))[0]?.from;
  const statements = userStatementsOf(text);
  const parts = statements.length === 0 ? [text] : statements.filter(({ Effect }) => Effect !== 'Deny').map(keyOf);
  const sources = markOf(text) === '' ? (parts.length === 0 ? [''] : parts).map(sourceOf) : [];
  const kept = [...removed.filter(({ one }) => isListed(one, text)), ...unlisted.filter(({ from }) => sources.includes(from))];
  const ids = [idOf(text), ...new Set(kept.map(({ one }) => idOf(keyOf(one))).toSorted())];
  return [...kept.map(({ one }) => one), { Effect: 'Allow', Action: 'sts:GetCallerIdentity', Resource: MARK + ids.join('/') }];
}
