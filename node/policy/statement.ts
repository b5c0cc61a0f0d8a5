/**
 * Statements, and the only encoder of their stored format. `native/policy/src/codec.rs` describes the format and is its only decoder. A record
 * is a header followed by statements; encoded statements may be concatenated, but nothing may follow them.
 */
import { escapedLines, type Line, verbatimLines } from '../text/lines.ts';

/** A principal of a statement: everyone, the root user, or a user or role by name. */
export type Who = '*' | 'root' | `user ${string}` | `role ${string}`;

/** One of the values must match; with `isNot`, none may. */
export type Choice<Value = string> = { readonly isNot: boolean; readonly values: readonly Value[] };

/** `operator` is as AWS writes it: `ForAnyValue:StringLikeIfExists`. */
export type Condition = { readonly operator: string; readonly key: string; readonly values: readonly string[] };

export type Statement = {
  readonly effect: 'allow' | 'deny';
  /** Absent in the policy of a user, which is about that user. */
  readonly who?: Choice<Who>;
  readonly actions: Choice;
  readonly resources: Choice;
  readonly conditions: readonly Condition[];
};

function choiceLines(word: string, { isNot, values }: Choice): string {
  return values.map((value) => escapedLines.encode([isNot ? `${word}-not` : word, value])).join('');
}

/** Keywords with their values, or alone. The values are stored verbatim, so this throws for one that could end its line. */
export function encodeHeader(lines: readonly Line[]): string {
  const broken = lines.find(([, value = '']) => /[\n\r]/.test(value));
  if (broken !== undefined) throw new Error(`The value of "${broken[0]}" in the header of a record has a line break`);
  return verbatimLines.encode(...lines);
}

export function encodeStatements(statements: readonly Statement[]): string {
  return statements.map(statementLines).join('');
}

function statementLines({ effect, who, actions, resources, conditions }: Statement): string {
  return [
    `${effect}\n`,
    who === undefined ? '' : choiceLines('who', who),
    choiceLines('action', actions),
    choiceLines('resource', resources),
    ...conditions.map(({ operator, key, values }) =>
      escapedLines.encode([`if ${operator}`, key], ...values.map((value): Line => ['is', value])),
    ),
  ].join('');
}
