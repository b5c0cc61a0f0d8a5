/** Names a few of many things, so that a message stays short in a large cluster. Pure. */

const NAMED = 4;

export function firstFew(texts: readonly string[]): string {
  return [...texts.slice(0, NAMED), ...(texts.length > NAMED ? [`and ${texts.length - NAMED} more`] : [])].join(', ');
}
