/**
 * Parses the documents of a YAML stream in linear time, even for malicious input.
 *
 * The YAML library compares each key with all others to find duplicates, and overflows its stack on deeply nested text. So size and depth
 * are checked first, while the text is split into tokens, and duplicate keys are found here.
 */
import {
  type Document,
  type ErrorCode,
  isAlias,
  isMap,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  Parser,
  parseAllDocuments,
} from 'yaml';
import { refusePastedYaml } from '../../api/pasted-yaml.ts';

/** Levels of nesting. A resource has about ten. */
const MAX_DEPTH = 64;
/** Twice as many as the largest resource with its status has. */
const MAX_TOKENS = 200_000;
/** Each alias may expand to a node as deep as the entire document. */
const MAX_ALIASES = 64;
/** The token before a scalar. A scalar may begin with `*`, as an alias does. */
const SCALAR_FOLLOWS = '\u001f';
/** The library's messages for these errors may quote the text, which can be a secret key. */
const UNQUOTED: Readonly<Partial<Record<ErrorCode, string>>> = {
  BAD_DIRECTIVE: 'Invalid directive',
  BAD_DQ_ESCAPE: 'Invalid escape sequence',
  TAG_RESOLVE_FAILED: 'Invalid tag',
  UNEXPECTED_TOKEN: 'Unexpected characters',
};

export type YamlDocument = {
  /** The line where it begins, from 1. */
  readonly line: number;
  readonly value: unknown;
};

/** All documents that are not empty. Throws an Error with line and cause. */
export function readYamlDocuments(source: string): YamlDocument[] {
  // A lone CR ends a line too, which the library does not know.
  const text = source.replaceAll('\r', '\n');
  checkSize(text);
  refusePastedYaml(text);
  const lines = new LineCounter();
  const parsed = parseAllDocuments(text, { lineCounter: lines, uniqueKeys: false, prettyErrors: false, logLevel: 'error' });
  const documents = Array.isArray(parsed) ? parsed : [];
  return documents.flatMap((document) => {
    const [error] = document.errors;
    if (error !== undefined) {
      const { line, col } = lines.linePos(error.pos[0]);
      throw new Error(`${UNQUOTED[error.code] ?? error.message} at line ${line}, column ${col}`);
    }
    if (document.contents === null) return [];
    refuseAmbiguity(document, lines);
    const value: unknown = document.toJS();
    return value === null ? [] : [{ line: lines.linePos(document.contents.range[0]).line, value }];
  });
}

function checkSize(text: string): void {
  const parser = new Parser();
  let tokens = 0;
  let aliases = 0;
  let line = 1;
  let before = '';
  for (const token of new Lexer().lex(text)) {
    for (const _ of parser.next(token)) {
      // Only the depth of the parser's stack is needed.
    }
    tokens += 1;
    if (token.startsWith('*') && before !== SCALAR_FOLLOWS) aliases += 1;
    before = token;
    if (token.includes('\n')) line += token.split('\n').length - 1;
    if (parser.stack.length > MAX_DEPTH) throw new Error(`line ${line} is nested more than ${MAX_DEPTH} levels deep`);
    if (aliases > MAX_ALIASES) throw new Error(`there are more than ${MAX_ALIASES} aliases (*NAME) up to line ${line}`);
    if (tokens > MAX_TOKENS) throw new Error(`there are more than ${MAX_TOKENS} tokens up to line ${line}`);
  }
}

/** Rejects duplicate keys, and unknown or recursive aliases. */
function refuseAmbiguity(document: Document.Parsed, lines: LineCounter): void {
  const nodes: unknown[] = [document.contents];
  for (let node = nodes.pop(); node !== undefined; node = nodes.pop()) {
    if (isPair(node)) nodes.push(node.value, node.key);
    if (isSeq(node)) nodes.push(...node.items);
    if (isAlias(node)) {
      const [target, at] = [node.resolve(document), node.range?.[0] ?? 0];
      if (target === undefined) throw new Error(`the alias (*NAME) of line ${lines.linePos(at).line} has no anchor before it`);
      const [from = 0, to = 0] = target.range ?? [];
      if (from <= at && at < to)
        throw new Error(`the alias *${node.source} of line ${lines.linePos(at).line} refers to a node that contains it`);
    }
    if (!isMap(node)) continue;
    const seen = new Map<unknown, number>();
    for (const pair of node.items) {
      nodes.push(pair);
      if (!isScalar(pair.key)) continue;
      const { line } = lines.linePos(pair.key.range?.[0] ?? 0);
      const first = seen.get(pair.key.value);
      if (first !== undefined) throw new Error(`the key ${JSON.stringify(pair.key.value)} of line ${first} is repeated in line ${line}`);
      seen.set(pair.key.value, line);
    }
  }
}
