/** The searches of the simulation: every theme and the single drive, on seeds that depend on the seed of the run. */
import { readSource } from '../architecture/sources.ts';

/** From the source, so that a new theme is searched without an entry here. */
export function themes(): readonly string[] {
  const [, variants = ''] = /^pub enum Theme \{$(.*?)^\}$/ms.exec(readSource('native/simulation/src/theme.rs')) ?? [];
  return [...variants.matchAll(/^ {4}(\w+),$/gm)].map(([, name = '']) => name);
}

const CPU_SECONDS = 10;
/** Its runs are the longest, and it alone combines features. */
const FEATURES_CPU_SECONDS = 60;
const LONG_SEARCH = { jobs: 4, seeds: 125 };
/** `Lifetime` stands for other themes, whose runs it would repeat on the same seeds. */
const SEEDS_APART = 1_000_000;

const command = (index: number, options: readonly string[]): readonly string[] => [
  process.execPath,
  'test/simulation/main.ts',
  String(index * SEEDS_APART),
  ...options,
];

const budgeted = (name: string, ...options: readonly string[]): readonly [string, readonly string[]] => [
  `new seeds of ${name}`,
  [...options, '--seeds', String(SEEDS_APART), '--cpu-seconds', String(name === 'Features' ? FEATURES_CPU_SECONDS : CPU_SECONDS)],
];

/** Commands by the name of their job. */
export function searches(): Readonly<Record<string, readonly string[]>> {
  const long = ['--theme', 'Features', '--seeds', String(LONG_SEARCH.seeds)];
  const all = [
    ...themes().map((theme) => budgeted(theme, '--theme', theme)),
    budgeted('clusters with TLS', '--tls'),
    budgeted('single drives', '--drive'),
    ...Array.from({ length: LONG_SEARCH.jobs }, (_, index) => [`long search of Features ${index + 1}`, long] as const),
  ];
  return Object.fromEntries(all.map(([name, options], index) => [name, command(index, options)]));
}
