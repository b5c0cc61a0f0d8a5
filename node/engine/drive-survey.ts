/** Reads the identity and the layout record of drives that no node has open. It formats nothing. */
import { decodeLayoutRecord, type LayoutRecord } from '../config/layout-record.ts';
import type { Survey, SurveyedDrive } from '../config/layout-recovery.ts';
import { messageOf } from '../text/message-of.ts';
import { loadAddon } from './addon.ts';
import { within } from './clock.ts';

/** A device that hangs must not hold up the others. Reading the record replays the drive's log, as a start does. */
const TIMEOUT_MS = 120_000;

type Finding = { readonly drive: SurveyedDrive; readonly record?: LayoutRecord };

/** One survey for each machine that wrote to these drives, the one with the most drives first. Never rejects. */
export async function surveyDrives(paths: readonly string[]): Promise<Survey[]> {
  const findings: Finding[] = [];
  // One after the other: each takes a worker thread and the memory of an index.
  for (const path of paths) {
    const found = await within(TIMEOUT_MS, examine(path));
    findings.push(found === 'timeout' ? { drive: { path, problem: `${path} is not responding` } } : found);
  }
  const records = findings.flatMap(({ record }) => record ?? []).toSorted(newestFirst);
  const machineOf = ({ drive, record = records.find((other) => owns(other, drive)) }: Finding): string =>
    record === undefined ? '' : `${record.cluster.id} ${record.writer.id} ${record.writer.name}`;
  const groups = [...Map.groupBy(findings, machineOf)].toSorted(
    ([one, left], [other, right]) => Number(one === '') - Number(other === '') || right.length - left.length,
  );
  return groups.map(([, group]) => {
    const [record] = group.flatMap((finding) => finding.record ?? []).toSorted(newestFirst);
    return { drives: group.map(({ drive }) => drive), ...(record === undefined ? {} : { record }) };
  });
}

/** Incarnations only grow, so their sum orders the records of one epoch. */
function newestFirst(left: LayoutRecord, right: LayoutRecord): number {
  return right.epoch - left.epoch || replacements(right) - replacements(left);
}

/** Whether the drive fills a slot of the record's writer. */
function owns({ cluster, sets, writer }: LayoutRecord, { place }: SurveyedDrive): boolean {
  return place?.cluster === cluster.id && sets.find(({ id }) => id === place.set)?.slots[place.slot]?.node === writer.id;
}

async function examine(path: string): Promise<Finding> {
  let drive: SurveyedDrive = { path, problem: '' };
  try {
    const { kind, found, identity } = await loadAddon().identifyPlace(path);
    // Generation 0 was formatted as a replacement and never adopted.
    if (kind === 'blank' || identity?.generation === 0) return { drive };
    if (identity === undefined) return { drive: { path, problem: `${path} is not a drive: ${found || 'its superblocks are lost'}` } };
    drive = { ...drive, place: { cluster: identity.cluster, set: identity.set, slot: identity.slot } };
    const bytes = await loadAddon().readDriveLayout(path);
    return bytes === null ? { drive } : { drive, record: decodeLayoutRecord(bytes) };
  } catch (error) {
    return { drive: { ...drive, problem: messageOf(error) } };
  }
}

function replacements({ members }: LayoutRecord): number {
  return members.reduce((sum, { incarnation }) => sum + incarnation, 0);
}
