/**
 * Statements, and the only encoder of their stored format. `native/policy/src/codec.rs` describes the format and is its only decoder. A record
 * is a header followed by statements; encoded statements may be concatenated, but nothing may follow them.
 */

/** Whom a statement is about: everyone, the owner, or somebody by name. */
export type Who = '*' | 'root' | `user ${string}` | `role ${string}`;

/** What one of these has to fit; with `isNot` what none of them may fit. */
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

const ESCAPES = { '%': '%25', '\n': '%0A', '\r': '%0D' } as const;

/** A text within one line. */
export function lineOf(word: string, text: string): string {
  return `${word} ${text.replace(/[%\n\r]/g, (character) => ESCAPES[character as keyof typeof ESCAPES])}\n`;
}

/** The text of the first line that begins with a word, if there is one. */
export function textOf(word: string, lines: string): string | undefined {
  return textsOf(word, lines)[0];
}

/** The texts of all lines that begin with a word. */
export function textsOf(word: string, lines: string): readonly string[] {
  const found = lines.split('\n').filter((line) => line.startsWith(`${word} `));
  return found.map((line) => line.slice(word.length + 1).replace(/%(25|0A|0D)/g, (escape) => decodeURIComponent(escape)));
}

function choiceLines(word: string, { isNot, values }: Choice): string {
  return values.map((value) => lineOf(isNot ? `${word}-not` : word, value)).join('');
}

/** Keywords with their values, or alone. The values are stored verbatim, so this throws for one that could end its line. */
export function encodeHeader(lines: readonly (readonly [keyword: string, value?: string])[]): string {
  const broken = lines.find(([, value = '']) => /[\n\r]/.test(value));
  if (broken !== undefined) throw new Error(`The value of "${broken[0]}" in the header of a record has a line break`);
  return lines.map((line) => `${line.join(' ')}\n`).join('');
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
    ...conditions.map(({ operator, key, values }) => lineOf(`if ${operator}`, key) + values.map((value) => lineOf('is', value)).join('')),
  ].join('');
}
