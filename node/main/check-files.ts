/** `--check`: validates and describes configuration files, and compares those of different hosts, without starting a node. */
import { describeProblem } from '../config/check.ts';
import { compareSettings, describeDifference, hostSettings } from '../config/host/settings.ts';
import { layoutOf } from '../config/layout-record.ts';
import { ConfigError, loadConfigFile, type ParseResult } from '../config/load.ts';
import { readPeerTls } from '../config/peer-tls.ts';
import { readS3Tls } from '../config/s3-tls.ts';
import type { ErasureSet } from '../layout/layout.ts';
import { describeLosses } from '../layout/losses.ts';

type Loaded = ParseResult & { readonly kind: 'ok' };

/** What to print, and whether all files can be used together. */
export function checkFiles(files: readonly string[]): { readonly text: string; readonly isGood: boolean } {
  const lines: string[] = [];
  const problems: string[] = [];
  const good: (readonly [string, Loaded])[] = [];
  for (const file of files) {
    try {
      const loaded = loadConfigFile(file);
      // Certificates are stored on their own hosts, so they are checked only with a single file.
      const certificates = files.length > 1 ? [] : [readPeerTls(loaded.config), readS3Tls(loaded.config)];
      for (const read of certificates) if (read.kind === 'invalid') problems.push(...read.problems.map(describeProblem));
      good.push([file, loaded]);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      problems.push(error.message);
    }
  }
  for (const [file, loaded] of good) lines.push(...describeFile(file, loaded));
  problems.push(...disagreements(good));
  const [first] = good;
  if (first !== undefined) {
    const { config, wishes } = first[1];
    const { sets } = layoutOf(config);
    const pools = new Map([
      ...Map.groupBy(sets, (set) => set.pool),
      ...(wishes?.pools ?? []).map((pool) => [pool.name, pool.sets] as const),
    ]);
    for (const [name, pool] of pools) {
      const { summary, warnings } = describeLosses(pool);
      lines.push(...(pools.size > 1 ? [`pool ${name}:`] : []), ...summary, ...warnings.map((warning) => `warning: ${warning}`));
    }
    if (files.length === 1) lines.push(...sets.map(describeSlots));
  }
  return { text: [...lines, ...problems, ''].join('\n'), isGood: problems.length === 0 };
}

function describeFile(file: string, { config, hostWarnings = [] }: Loaded): string[] {
  const { s3, peer, admin } = config.listen;
  const disks = config.drives.filter(({ spare }) => spare !== true).length;
  const place = `${file}: node ${config.node.id} with ${disks} disks; S3 ${s3}, other nodes ${peer}, admin ${admin}`;
  return [place, ...hostWarnings.map((warning) => `${file}: warning: ${warning}`)];
}

function disagreements(files: readonly (readonly [string, Loaded])[]): string[] {
  const [first, ...others] = files;
  if (first === undefined) return [];
  const settings = hostSettings(first[1].config, first[1].wishes);
  const seen = new Map([[first[1].config.node.id, first[0]]]);
  return others.flatMap(([file, { config, wishes }]) => {
    const same = seen.get(config.node.id);
    seen.set(config.node.id, file);
    const differences = compareSettings(settings, hostSettings(config, wishes)).map(describeDifference);
    return [
      ...(same === undefined ? [] : [`${file} and ${same} both configure node ${config.node.id}`]),
      ...(differences.length === 0 ? [] : [`${file} disagrees with ${first[0]}: ${differences.join(', ')}`]),
    ];
  });
}

function describeSlots({ id, slots }: ErasureSet): string {
  return `set ${id}: ${slots.map((slot) => `node ${slot.node} disk ${slot.drive}`).join(', ')}`;
}
