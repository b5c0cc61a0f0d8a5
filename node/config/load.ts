/**
 * Loads and strictly validates the node's TOML.
 *
 * Every check that can run does run, so the user gets all problems at once. Each names the field, the value and the expectation.
 */

import { isObject } from '../text/json.ts';
import { messageOf } from '../text/message-of.ts';
import { check, describeProblem, joinEndpoint, type Problem, Unshown } from './check.ts';
import { defaultMaxConnections } from './connections.ts';
import { DEFAULT_ADMIN_PORT, DEFAULT_PEER_PORT, DEFAULT_S3_PORT } from './defaults.ts';
import { readConfigText } from './file.ts';
import { configHash } from './hash.ts';
import { expandHostFile, inShortForm, isHostFile } from './host/file.ts';
import type { HostWishes } from './host/pools.ts';
import { changedSettings, type HostRecord, hostRecordPath, readHostRecord } from './host/record.ts';
import { addLaterKeys, hashOfLaterKeys, type LaterKeys } from './later-keys.ts';
import { checkRules } from './rules.ts';
import { type NodeConfig, NodeConfigSchema } from './schema.ts';
import { parseToml } from './toml.ts';

export type ParseResult =
  | {
      readonly kind: 'ok';
      readonly config: NodeConfig;
      /** There where the file has the short form (host/file.ts): keys of it that are ignored, as sentences. */
      readonly hostWarnings?: readonly string[];
      /** Also only for the short form. */
      readonly wishes?: HostWishes;
      /** Also only for the short form: what it must still choose to form a new cluster (host/choices.ts). */
      readonly unchosen?: readonly Problem[];
      /** Present if the operator wrote later keys (later-keys.ts). */
      readonly later?: LaterKeys & { /** Of the configuration without them. */ readonly ownHash: string };
    }
  | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

/** Thrown by loadNodeConfig; the message has one line a problem. */
export class ConfigError extends Error {
  readonly problems: readonly Problem[];

  constructor(source: string, problems: readonly Problem[]) {
    const lines = problems.map((problem) => `  ${describeProblem(problem)}`);
    super(`Cannot use ${source}: ${problems.length} ${problems.length === 1 ? 'problem' : 'problems'}\n${lines.join('\n')}`);
    this.name = 'ConfigError';
    this.problems = problems;
  }
}

/**
 * Parses TOML text into a complete configuration, defaults filled in, or returns every problem.
 *
 * `record` is the host's record of its cluster, which a file of the short form must still match.
 */
export function parseNodeConfig(text: string, record?: HostRecord): ParseResult {
  const parsed = parseToml(text);
  if (parsed.kind === 'invalid') return { kind: 'invalid', problems: [parsed.problem] };
  const { document } = parsed;
  // The file reader removes an include that it could resolve.
  if (document['include'] !== undefined) return { kind: 'invalid', problems: [notIncluded(document['include'])] };
  if (Object.keys(document).length === 0) return { kind: 'invalid', problems: [nothing] };
  if (!isHostFile(document)) return parsed.later === undefined ? checkDocument(document) : checkWithLaterKeys(document, parsed.later);
  const expanded = expandHostFile(document, record);
  if (expanded.kind === 'invalid') return expanded;
  const result = checkDocument(expanded.document);
  if (result.kind === 'invalid') return { kind: 'invalid', problems: result.problems.map(inShortForm) };
  const changed = record === undefined ? [] : changedSettings(result.config, record);
  return changed.length > 0
    ? { kind: 'invalid', problems: changed }
    : { ...result, hostWarnings: expanded.warnings, wishes: expanded.wishes, unchosen: expanded.unchosen };
}

/** Invalid later keys never invalidate the rest of the configuration. */
function checkWithLaterKeys(
  document: Readonly<Record<string, unknown>>,
  later: { readonly document: Readonly<Record<string, unknown>>; readonly text: string },
): ParseResult {
  const own = checkDocument(document);
  // The hash also covers write-offs and moves, which are later keys.
  if (own.kind === 'invalid' && own.problems.some(({ path }) => path !== 'layout.hash')) return own;
  const base = own.kind === 'ok' ? own.config : (check(NodeConfigSchema, withListenDefaults(document)).value as NodeConfig);
  const hashes = { hash: hashOfLaterKeys(later.text), ownHash: configHash(base) };
  const added = addLaterKeys(document, later.document);
  const result = checkDocument(added.document);
  if (result.kind === 'ok') return { ...result, later: { ...hashes, ignored: added.ignored } };
  if (own.kind === 'invalid') return result;
  return { ...own, later: { ...hashes, ignored: Object.keys(later.document) } };
}

function checkDocument(document: Readonly<Record<string, unknown>>): ParseResult {
  const { value, problems } = check(NodeConfigSchema, withListenDefaults(document));
  if (problems.length > 0) return { kind: 'invalid', problems };
  const config = withConnectionsDefault(value as NodeConfig, document);
  const broken = checkRules(config);
  return broken.length > 0 ? { kind: 'invalid', problems: broken } : { kind: 'ok', config };
}

/** Reads and parses a file with what it includes. Throws ConfigError with all problems, or when the file cannot be read. */
export function loadNodeConfig(file: string): NodeConfig {
  return loadConfigFile(file).config;
}

/** The same, with what else is known of the file. */
export function loadConfigFile(file: string): ParseResult & { readonly kind: 'ok' } {
  const record = loadHostRecord(file);
  let text: string;
  try {
    text = readConfigText(file);
  } catch (error) {
    const reason = messageOf(error);
    throw new ConfigError(file, [{ path: '--config', value: file, expected: `a readable file (${reason})` }]);
  }
  const result = parseNodeConfig(text, record);
  if (result.kind === 'invalid') throw new ConfigError(file, result.problems);
  return result;
}

const nothing: Problem = { path: '', value: new Unshown(' is empty'), expected: 'the configuration of a node; was the file truncated?' };

function notIncluded(value: unknown): Problem {
  return { path: 'include', value, expected: 'the name of one file in the same folder, in a line of its own' };
}

/** The host's cluster record, if it exists. Throws ConfigError if it is corrupt: without it, blank disks are ambiguous. */
export function loadHostRecord(file: string): HostRecord | undefined {
  try {
    return readHostRecord(file);
  } catch (error) {
    const reason = messageOf(error);
    const expected = `what this host wrote there (${reason}); restore it, or delete it if other hosts still have theirs, and this host fetches it from them`;
    throw new ConfigError(file, [{ path: 'the record of the cluster', value: hostRecordPath(file), expected }]);
  }
}

/** The default depends on the memory budget, which is a number only after the check. */
function withConnectionsDefault(config: NodeConfig, { limits }: Readonly<Record<string, unknown>>): NodeConfig {
  if (isObject(limits) && limits['max_connections'] !== undefined) return config;
  return { ...config, limits: { ...config.limits, max_connections: defaultMaxConnections(config.io.memory_bytes) } };
}

/** The defaults of `[listen]` depend on node.address, which the schema cannot express. */
function withListenDefaults(document: unknown): unknown {
  if (!isObject(document) || !isObject(document['node'])) return document;
  const address = document['node']['address'];
  const listen = document['listen'] ?? {};
  if (typeof address !== 'string' || !isObject(listen)) return document;
  const defaults = {
    s3: joinEndpoint(address, DEFAULT_S3_PORT),
    peer: joinEndpoint(address, DEFAULT_PEER_PORT),
    admin: joinEndpoint(address, DEFAULT_ADMIN_PORT),
  };
  return { ...document, listen: { ...defaults, ...listen } };
}
