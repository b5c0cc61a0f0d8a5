/**
 * Reads the configuration that a node starts with: its files or, if they are invalid, the last valid ones.
 *
 * A running node survives an invalid configuration, so a restart before the fix must not stop it either: a mistake that reaches all nodes
 * must not take them all down. The node's identity and the credentials still come from the latest file, if those tables are valid.
 */
import { check, describeProblem, type Problem } from '../config/check.ts';
import { isHostFile, soundHostParts } from '../config/host/file.ts';
import type { HostRecord } from '../config/host/record.ts';
import { lastGoodPath, readLastGood } from '../config/last-good.ts';
import { ConfigError, loadHostRecord } from '../config/load.ts';
import { type NodeFiles, readNodeFiles } from '../config/node-files.ts';
import { type NodeConfig, NodeConfigSchema } from '../config/schema.ts';
import { parseToml } from '../config/toml.ts';
import { messageOf } from '../text/message-of.ts';
import { type GoodFiles, type Validation, validateFiles } from './validate-files.ts';

export type FirstFiles = GoodFiles & {
  /** The newest ones, to see a change; absent if they cannot be read. */
  readonly known: NodeFiles | undefined;
  /** Why the newest ones are not used; empty when they are. */
  readonly refusal: string;
};

/** A file that is being replaced is consistent after a few attempts. */
const ATTEMPTS = 5;
const TAKEN_OVER = ['credentials', 'secrets'] as const;

type SoundParts = Partial<Pick<NodeConfig, (typeof TAKEN_OVER)[number]>> & {
  readonly cluster?: { readonly id: string };
  readonly node?: { readonly id: number };
};

/** Throws ConfigError when there is nothing to start with. */
export function readFirstFiles(file: string): FirstFiles {
  const record = loadHostRecord(file);
  const { known, validation } = readNewest(file, record);
  if (validation.kind === 'ok') return { ...validation, known, refusal: '' };
  const kept = readKept(file, record);
  if (kept.kind === 'invalid') throw new ConfigError(file, [...validation.problems, ...kept.problems]);
  const newest = known === undefined ? {} : soundParts(known.text);
  const others = differences(newest, kept.config);
  if (others.length > 0) throw new ConfigError(file, [...validation.problems, ...others]);
  const taken = Object.fromEntries(TAKEN_OVER.flatMap((key) => (newest[key] === undefined ? [] : [[key, newest[key]]])));
  return { ...kept, config: { ...kept.config, ...taken }, known, refusal: validation.problems.map(describeProblem).join('; ') };
}

function readNewest(
  file: string,
  record: HostRecord | undefined,
): { readonly known: NodeFiles | undefined; readonly validation: Validation } {
  try {
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      const known = readNodeFiles(file);
      if (known !== undefined) return { known, validation: validateFiles(known, record) };
    }
    throw new Error('it kept changing while it was read');
  } catch (error) {
    const problem = { path: '--config', value: file, expected: `a readable file (${messageOf(error)})` };
    return { known: undefined, validation: { kind: 'invalid', problems: [problem] } };
  }
}

/** Reports no problem if no configuration was ever saved. */
function readKept(file: string, record: HostRecord | undefined): Validation {
  try {
    const files = readLastGood(file);
    return files === undefined ? { kind: 'invalid', problems: [] } : validateFiles(files, record);
  } catch (error) {
    const place = lastGoodPath(file);
    return {
      kind: 'invalid',
      problems: [{ path: 'last good configuration', value: place, expected: `a readable file (${messageOf(error)})` }],
    };
  }
}

/** The valid tables of an otherwise invalid configuration. */
function soundParts(text: string): SoundParts {
  const parsed = parseToml(text);
  if (parsed.kind === 'invalid') return {};
  if (isHostFile(parsed.document)) return soundHostParts(parsed.document);
  const { value, problems } = check(NodeConfigSchema, parsed.document);
  const isSound = ([key]: readonly [string, unknown]): boolean =>
    key in parsed.document && !problems.some(({ path }) => path.split(/[.[]/, 1)[0] === key);
  return Object.fromEntries(Object.entries(value as Partial<NodeConfig>).filter(isSound));
}

/** A file for another node or cluster must not start the previous one. */
function differences({ cluster, node }: SoundParts, kept: NodeConfig): Problem[] {
  const pairs = [
    ['cluster.id', cluster?.id, kept.cluster.id],
    ['node.id', node?.id, kept.node.id],
  ] as const;
  return pairs.flatMap(([path, value, before]) =>
    value === undefined || value === before ? [] : [{ path, value, expected: `${before}, as in the last valid configuration` }],
  );
}
