/**
 * The Allows that stay in place of a user's invalid policies, which have no names and can move in their list. Pure.
 *
 * They are chosen once, among those that disappear in the change that brings the mistake. A mark that is stored with them lists their
 * hashes, so they are known in any position and between any two writes, and no Allow that is removed later can be taken for one of them.
 * The mark is a statement whose resource is `invalid-policy/HASH OF THE POLICY/HASH OF AN ALLOW/...`.
 */
import { hash } from 'node:crypto';
import * as json from '../../../node/policy/json-statements.ts';

type Policy = { readonly name: string; readonly text: string };
type Statement = json.JsonStatement;
/** `valid`: the statements of the user's other policies. */
type Context = { readonly invalid: readonly Policy[]; readonly stored: readonly Policy[]; readonly valid: readonly Statement[] };
type StoredStatement = { readonly statement: Statement; readonly policyName: string };

const MARK = 'arn:aws:sts:::invalid-policy/';

const idOf = (text: string): string => hash('sha256', text).slice(0, 12);
const isMark = ({ Resource }: Statement): boolean => json.valuesOf(Resource).some((arn) => arn.startsWith(MARK));

/** Whether it is an Allow other than a mark. */
export const isGrant = (statement: Statement): boolean => json.isAllow(statement) && !isMark(statement);

/** Each Allow of a stored policy as JSON, without the mark. */
export function describeAllows(document: string): readonly string[] {
  const joined = json.documentOf(json.userStatementsOf(document).filter(isGrant));
  return json.statementsOf(joined).map((allow) => JSON.stringify(allow));
}

/** With their mark. */
export function keptAllows(policy: Policy, context: Context): readonly Statement[] {
  const stored = context.stored.flatMap(({ name, text }) =>
    json.userStatementsOf(text).map((statement) => ({ statement, policyName: name })),
  );
  const grants = stored.filter(({ statement }) => isGrant(statement));
  const mark = storedMarkOf(policy, stored);
  const kept = mark === '' ? chooseAllows(policy, stored, context) : grants.filter(({ statement }) => isListed(statement, mark));
  const allows = kept.map(({ statement }) => statement);
  return [...allows, markFor(policy, allows)];
}

/** It grants nothing: every user may call its action. */
function markFor({ text }: Policy, allows: readonly Statement[]): Statement {
  const allowIds = new Set(allows.map((allow) => idOf(json.keyOf(allow))).toSorted());
  return { Effect: 'Allow', Action: 'sts:GetCallerIdentity', Resource: MARK + [idOf(text), ...allowIds].join('/') };
}

/** The resources of the marks for this text. Empty while its Allows have yet to be chosen. */
function storedMarkOf({ text }: Policy, stored: readonly StoredStatement[]): string {
  const resources = stored.flatMap(({ statement }) => json.valuesOf(statement['Resource']));
  return resources.filter((arn) => arn.startsWith(MARK + idOf(text))).join();
}

const isListed = (allow: Statement, mark: string): boolean => mark.includes(idOf(json.keyOf(allow)));

/** Each part of the invalid policy is taken to replace the most similar Allow that disappears, and keeps that one's whole policy. */
function chooseAllows(policy: Policy, stored: readonly StoredStatement[], { invalid, valid }: Context): readonly StoredStatement[] {
  const grants = stored.filter(({ statement }) => isGrant(statement));
  const disappears = (statement: Statement): boolean => json.except([statement], valid).length > 0;
  const marks = invalid.map((other) => storedMarkOf(other, stored));
  const isKeptElsewhere = (statement: Statement): boolean => marks.some((mark) => isListed(statement, mark));
  const candidates = grants.filter(({ statement }) => disappears(statement) && !isKeptElsewhere(statement));

  const storedStatements = stored.map(({ statement }) => statement);
  const rivals = json.except(valid, storedStatements).map(json.keyOf);
  const replaced = partsOf(policy).map((part) => findReplaced(part, { position: policy.name, candidates, rivals }));
  const ofReplacedPolicies = grants.filter(({ policyName }) => replaced.some((allow) => allow?.policyName === policyName));
  return ofReplacedPolicies.filter(({ statement }) => disappears(statement) || distance(statement, policy.text) === 0);
}

/** The texts that may be meant as an Allow. If there is none, the empty text still finds what was in the same position. */
function partsOf({ text }: Policy): readonly string[] {
  const statements = json.userStatementsOf(text);
  if (statements.length === 0) return [text];
  const parts = statements.filter(({ Effect }) => Effect !== 'Deny').map(json.keyOf);
  return parts.length === 0 ? [''] : parts;
}

type Search = {
  /** The name under which the invalid policy is stored. */
  readonly position: string;
  readonly candidates: readonly StoredStatement[];
  /** The new valid statements as text, which may replace a candidate too. */
  readonly rivals: readonly string[];
};

/** The closest candidate. One from another position counts only if no rival is closer to it, and loses a tie. */
function findReplaced(part: string, { position, candidates, rivals }: Search): StoredStatement | undefined {
  const scored = candidates.map((candidate) => ({
    ...candidate,
    gap: distance(candidate.statement, part),
    hasMoved: candidate.policyName !== position,
  }));
  const plausible = scored.filter(({ statement, gap, hasMoved }) => {
    if (!hasMoved) return true;
    return gap < 1 && rivals.every((rival) => distance(statement, rival) >= gap);
  });
  return plausible.toSorted((left, right) => left.gap - right.gap || Number(left.hasMoved) - Number(right.hasMoved))[0];
}

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.match(/[\w-]+/g));

/** The fraction of the statement's words that the text lacks. It is 1 if the text does not name the statement's bucket. */
function distance(statement: Statement, text: string): number {
  const bucket = json.bucketOf(json.scopeOf(statement));
  if (bucket !== undefined && !text.includes(bucket)) return 1;
  const words = wordsOf(json.keyOf(statement));
  const wordsOfText = wordsOf(text);
  const lacking = [...words].filter((word) => !wordsOfText.has(word));
  return lacking.length / words.size;
}
