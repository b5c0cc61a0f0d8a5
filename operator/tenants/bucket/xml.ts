/** Serializes S3 configuration documents as XML. */

export type XmlContent = string | number | boolean | readonly XmlContent[] | { readonly [name: string]: XmlContent | undefined };

/** `<name>...</name>`. A list yields one element for each entry, and undefined yields none. */
export function xmlElement(name: string, content: XmlContent | undefined): string {
  if (content === undefined) return '';
  if (isList(content)) return content.map((entry) => xmlElement(name, entry)).join('');
  const inner =
    typeof content === 'object'
      ? Object.entries(content)
          .map(([child, value]) => xmlElement(child, value))
          .join('')
      : escapeXml(String(content));
  return `<${name}>${inner}</${name}>`;
}

function isList(content: XmlContent): content is readonly XmlContent[] {
  return Array.isArray(content);
}

function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('\r', '&#13;');
}
