/**
 * A snapshot of all files that a node reads: its configuration, the includes, and the referenced files.
 *
 * Validation, use, change detection and the fallback copy all work on the same snapshot, even if the files change meanwhile.
 */
import { isDeepStrictEqual } from 'node:util';
import { readConfigText } from './file.ts';
import { type NamedFiles, readNamedFiles } from './named-files.ts';
import { peerTlsPaths } from './peer-tls.ts';
import { s3TlsPaths } from './s3-tls.ts';
import { parseToml } from './toml.ts';

export type NodeFiles = {
  /** The configuration with what it includes. */
  readonly text: string;
  readonly named: NamedFiles;
};

/**
 * Throws when the configuration itself cannot be read; undefined when it was replaced meanwhile, so that the parts may not belong together.
 * Returns `known` itself if nothing has changed, without parsing the configuration, which grows with the cluster.
 */
export function readNodeFiles(file: string, known?: NodeFiles): NodeFiles | undefined {
  const text = readConfigText(file);
  if (text === known?.text && isDeepStrictEqual(readNamedFiles(Object.keys(known.named)), known.named)) return known;
  const parsed = parseToml(text);
  const documents = parsed.kind === 'invalid' ? [] : [parsed.document, parsed.later?.document ?? {}];
  const named = readNamedFiles(documents.flatMap((document) => [...peerTlsPaths(document), ...s3TlsPaths(document)]));
  return readConfigText(file) === text ? { text, named } : undefined;
}
