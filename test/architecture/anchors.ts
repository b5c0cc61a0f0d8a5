/** The names by which links reach the sections of a page. */
import { readSource } from './sources.ts';

/** The anchors of a page: those of its headings, and explicit ones that keep released links working. */
export function anchorsOf(path: string): string[] {
  return [...readSource(path).matchAll(/^#+ (.+)$|^<a id="(.+)"><\/a>$/gm)].map(([, title = '', id]) => id ?? anchorOf(title));
}

/** The name that Markdown's readers give a heading. */
export function anchorOf(title: string): string {
  return title
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');
}
