/** HTML templates in which every value is text, unless it is the result of another template. Pure. */

export type Markup = { readonly source: string };

type Value = string | number | Markup | readonly Markup[];

function sourceOf(value: Value): string {
  if (typeof value !== 'object') return String(value).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
  return 'source' in value ? value.source : value.map(sourceOf).join('');
}

export function markup(parts: TemplateStringsArray, ...values: readonly Value[]): Markup {
  return { source: String.raw({ raw: parts }, ...values.map(sourceOf)) };
}
