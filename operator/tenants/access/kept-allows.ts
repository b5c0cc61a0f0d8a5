/**
 * The Allows that stay in place of a user's invalid policies, which have no names and can move in their list. Pure.
 *
 * They are chosen once, among those that disappear in the change that brings the mistake. A mark that is stored with them lists their
 * hashes, so they are known in any position and between any two writes, and no Allow that is removed later can be taken for one of them.
 */
import { hash } from 'node:crypto';
import * as json from '../../../node/policy/json-statements.ts';

type Policy = { readonly name: string; readonly text: string };
type Statement = json.JsonStatement;
type Context = { readonly invalid: readonly Policy[]; readonly stored: readonly Policy[]; readonly valid: readonly Statement[] };

const MARK = 'arn:aws:sts:::invalid-policy/';
const idOf = (text: string): string => hash('sha256', text).slice(0, 12);
const wordsOf = (text: string): ReadonlySet<string> => new Set(text.match(/[\w-]+/g));
export const isMark = ({ Resource }: Statement): boolean => json.valuesOf(Resource).some((arn) => arn.startsWith(MARK));

/** The fraction of the statement's words that the text lacks. It is 1 if the text does not name the statement's bucket. */
function distance(statement: Statement, text: string): number {
  const [words, present, bucket] = [[...wordsOf(json.keyOf(statement))], wordsOf(text), json.bucketOf(json.scopeOf(statement))];
  return text.includes(bucket ?? '') ? words.filter((word) => !present.has(word)).length / words.length : 1;
}

/** Each Allow of a stored policy as JSON, without the mark. */
export function describeAllows(document: string): readonly string[] {
  const allows = json.userStatementsOf(document).filter((one) => json.isAllow(one) && !isMark(one));
  return json.statementsOf(json.documentOf(allows)).map((one) => JSON.stringify(one));
}

/** With the mark, which grants nothing: every user may call its action. `valid`: the statements of the user's other policies. */
export function keptAllows({ name, text }: Policy, { invalid, stored, valid }: Context): readonly Statement[] {
  const all = stored.flatMap((policy) => json.userStatementsOf(policy.text).map((one) => ({ one, from: policy.name })));
  const marks = all.flatMap(({ one }) => json.valuesOf(one['Resource']));
  const markOf = (policy: string): string => marks.filter((arn) => arn.startsWith(MARK + idOf(policy))).join();
  const isListed = (one: Statement, policy: string): boolean => markOf(policy).includes(idOf(json.keyOf(one)));
  const allows = all.filter(({ one }) => json.isAllow(one) && !isMark(one));
  const isGone = (one: Statement): boolean => json.except([one], valid).length > 0;
  const unlisted = allows.filter(({ one }) => isGone(one) && !invalid.some((policy) => isListed(one, policy.text)));
  const added = valid.map(json.keyOf).filter((key) => !all.some(({ one }) => json.keyOf(one) === key));
  // Each statement replaces the closest one, and keeps its whole policy. From another position, a new valid statement must not be closer.
  const sourceOf = (part: string): string | undefined =>
    unlisted
      .map(({ one, from }) => ({ one, from, gap: distance(one, part) }))
      .filter(({ one, from, gap }) => from === name || (gap < 1 && added.every((other) => distance(one, other) >= gap)))
      .toSorted((a, b) => a.gap - b.gap || Number(b.from === name) - Number(a.from === name))[0]?.from;
  const statements = json.userStatementsOf(text);
  const parts = statements.length === 0 ? [text] : statements.filter(({ Effect }) => Effect !== 'Deny').map(json.keyOf);
  const sources = markOf(text) === '' ? (parts.length === 0 ? [''] : parts).map(sourceOf) : [];
  const isChosen = (one: Statement, from: string): boolean => sources.includes(from) && (isGone(one) || distance(one, text) === 0);
  const kept = allows.flatMap(({ one, from }) => (isListed(one, text) || isChosen(one, from) ? [one] : []));
  const ids = [idOf(text), ...new Set(kept.map((one) => idOf(json.keyOf(one))).toSorted())];
  return [...kept, { Effect: 'Allow', Action: 'sts:GetCallerIdentity', Resource: MARK + ids.join('/') }];
}
