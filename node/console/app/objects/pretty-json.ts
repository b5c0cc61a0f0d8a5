/** Indents JSON token by token. Parsing and printing it would round large numbers and drop repeated names. */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
/** The indentation of deeper documents would grow with the square of their size. */
const MAX_DEPTH = 32;

/** Returns anything but JSON unchanged. */
export function prettyJson(text: string): string {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let [pretty, depth] = ['', 0];
  const lineBreak = (change: number): string => {
    depth += change;
    return `\n${'  '.repeat(depth)}`;
  };
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === '{' || token === '[') pretty += token + lineBreak(1);
    else if (token === '}' || token === ']') pretty += lineBreak(-1) + token;
    else if (token === ',') pretty += token + lineBreak(0);
    else if (token === ':') pretty += ': ';
    else pretty += token.startsWith('"') ? token : token.replace(/\s/g, '');
    if (depth > MAX_DEPTH) return text;
  }
  return pretty;
}
