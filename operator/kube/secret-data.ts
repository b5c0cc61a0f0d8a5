/** Converts between text and the base64 values of a Secret's `data`. */
type Values = Readonly<Record<string, string>>;

export function decodeData(data: Values = {}): Values {
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString('utf8')]));
}

export function encodeData(texts: Values): Values {
  return Object.fromEntries(Object.entries(texts).map(([key, value]) => [key, Buffer.from(value).toString('base64')]));
}
