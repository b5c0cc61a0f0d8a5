/**
 * What a node starts with: its files, or, if they cannot be used, the last ones that could.
 *
 * A running node that is given a broken configuration goes on with what it has. It should not depend on luck whether it is restarted
 * before somebody mends the file, and a mistake that reaches all nodes must not end them all. Two things come from the newest file
 * all the same, as far as they can be read there: whose node this is, and who may enter.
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
import { type GoodFiles, judgeFiles, type Verdict } from './judge-files.ts';

export type FirstFiles = GoodFiles & {
  /** The newest ones, to see a change; absent if they cannot be read. */
  readonly known: NodeFiles | undefined;
  /** Why the newest ones are not used; empty when they are. */
  readonly refusal: string;
};

/** A file that is being replaced is whole after a few looks. */
const LOOKS = 5;
const TAKEN_OVER = ['credentials', 'secrets'] as const;

type SoundParts = Partial<Pick<NodeConfig, (typeof TAKEN_OVER)[number]>> & {
  readonly cluster?: { readonly id: string };
  readonly node?: { readonly id: number };
};

/** Throws ConfigError when there is nothing to start with. */
export function readFirstFiles(file: string): FirstFiles {
  const record = loadHostRecord(file);
  const { known, verdict } = readNewest(file, record);
  if (verdict.kind === 'ok') return { ...verdict, known, refusal: '' };
  const kept = readKept(file, record);
  if (kept.kind === 'invalid') throw new ConfigError(file, [...verdict.problems, ...kept.problems]);
  const newest = known === undefined ? {} : soundParts(known.text);
  const others = differences(newest, kept.config);
  if (others.length > 0) throw new ConfigError(file, [...verdict.problems, ...others]);
  const taken = Object.fromEntries(TAKEN_OVER.flatMap((key) => (newest[key] === undefined ? [] : [[key, newest[key]]])));
  return { ...kept, config: { ...kept.config, ...taken }, known, refusal: verdict.problems.map(describeProblem).join('; ') };
}

function readNewest(file: string, record: HostRecord | undefined): { readonly known: NodeFiles | undefined; readonly verdict: Verdict } {
  try {
    for (let look = 0; look < LOOKS; look += 1) {
      const known = readNodeFiles(file);
      if (known !== undefined) return { known, verdict: judgeFiles(known, record) };
    }
    throw new Error('it changes all the time');
  } catch (error) {
    const problem = { path: '--config', value: file, expected: `a readable file (${messageOf(error)})` };
    return { known: undefined, verdict: { kind: 'invalid', problems: [problem] } };
  }
}

/** Without problems where none was ever kept: that is no mistake of anybody. */
function readKept(file: string, record: HostRecord | undefined): Verdict {
  try {
    const files = readLastGood(file);
    return files === undefined ? { kind: 'invalid', problems: [] } : judgeFiles(files, record);
  } catch (error) {
    const place = lastGoodPath(file);
    return {
      kind: 'invalid',
      problems: [{ path: 'last good configuration', value: place, expected: `a readable file (${messageOf(error)})` }],
    };
  }
}

/** The tables of a configuration in which nothing is wrong, whatever is wrong with others. */
function soundParts(text: string): SoundParts {
  const parsed = parseToml(text);
  if (parsed.kind === 'invalid') return {};
  if (isHostFile(parsed.document)) return soundHostParts(parsed.document);
  const { value, problems } = check(NodeConfigSchema, parsed.document);
  const isSound = ([key]: readonly [string, unknown]): boolean =>
    key in parsed.document && !problems.some(({ path }) => path.split(/[.[]/, 1)[0] === key);
  return Object.fromEntries(Object.entries(value as Partial<NodeConfig>).filter(isSound));
}

/** Files of another node or cluster: to go on as the old one would be wrong. */
function differences({ cluster, node }: SoundParts, kept: NodeConfig): Problem[] {
  const pairs = [
    ['cluster.id', cluster?.id, kept.cluster.id],
    ['node.id', node?.id, kept.node.id],
  ] as const;
  return pairs.flatMap(([path, value, before]) =>
    value === undefined || value === before
      ? []
      : [{ path, value, expected: `${before}, as in the last configuration that could be used` }],
  );
}
