/**
 * Finds the stored policy that an invalid one replaces, because a user's policies have no names and can move in their list. Pure.
 *
 * The stored and the wanted policies are paired one to one, the most similar first. What is then stored for an invalid policy gets a mark,
 * so the pairing is decided once, and no policy that is removed later can be taken for its previous version.
 */
import { hash } from 'node:crypto';
import { documentOf, type JsonStatement, userStatementsOf } from '../../../node/policy/json-statements.ts';

const MARK = 'arn:aws:sts:::invalid-policy/';
const arnOf = (text: string): string => MARK + hash('sha256', text).slice(0, 16);
const wordsOf = (text: string): readonly string[] => [...new Set(text.match(/[\w-]+/g))];

/** It grants nothing: every user may call this action. */
export const markOf = (text: string): JsonStatement => ({ Effect: 'Allow', Action: 'sts:GetCallerIdentity', Resource: arnOf(text) });
export const unmarkedStatementsOf = (document: string): readonly JsonStatement[] =>
  userStatementsOf(document).filter(({ Resource }) => typeof Resource !== 'string' || !Resource.startsWith(MARK));

type Policy = { readonly name: string; readonly text: string };

function differentWords(next: Policy, previous: Policy): number {
  if (previous.text === next.text || previous.text.includes(arnOf(next.text))) return -1;
  const [ours, theirs] = [wordsOf(next.text), wordsOf(documentOf(unmarkedStatementsOf(previous.text)))];
  const common = ours.filter((word) => theirs.includes(word)).length;
  // Among equals, the policy in the same position wins.
  return ours.length + theirs.length - 2 * common + (next.name === previous.name ? 0 : 0.5);
}

/** By the name of the wanted policy. */
export function predecessorsOf(wanted: readonly Policy[], stored: readonly Policy[]): ReadonlyMap<string, Policy> {
  const pairs = wanted.flatMap((next) => stored.map((previous) => ({ next, previous, distance: differentWords(next, previous) })));
  const found = new Map<string, Policy>();
  for (const { next, previous } of pairs.toSorted((a, b) => a.distance - b.distance))
    if (!found.has(next.name) && ![...found.values()].includes(previous)) found.set(next.name, previous);
  return found;
}
