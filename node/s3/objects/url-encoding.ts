/** Names as they stand in a URL. */

/** Percent-encoding of all but unreserved characters and `/`: what every client's decoder gives back as it was. */
export function urlEncode(name: string): string {
  return encodeURIComponent(name)
    .replaceAll('%2F', '/')
    .replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}
