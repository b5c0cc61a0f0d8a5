/** Formats the reports of `openlake drive`. */

import type { DriveInspection, DrivePlace, DriveRebuilt, DriveVerification } from '../engine/addon.ts';
import { shellQuote } from '../text/escape.ts';
import { formatSize } from '../text/size.ts';

/** The identity and state of the drive at `path`, or what else the path contains. */
export function formatPlace(path: string, place: DrivePlace): string {
  const { identity } = place;
  if (place.kind === 'blank') return `${path} is blank`;
  if (place.kind === 'other') return `${path} is not an OpenLake drive: it contains ${place.found}`;
  if (place.kind === 'lost' || identity === undefined || identity === null)
    return `${path} may be an OpenLake drive: it contains drive data, but no superblock`;
  const command = `openlake drive repair ${shellQuote(path)}`;
  return [
    `${path} is drive ${identity.drive} of cluster ${identity.cluster}`,
    `set ${identity.set}, slot ${identity.slot}, ${identity.generation === 0 ? 'a replacement that was never adopted' : `generation ${identity.generation}`}`,
    place.found === '' ? 'state: both ends are intact' : `state: ${place.found}; '${command}' restores it`,
  ].join('\n');
}

/** An inspection, one fact a line. */
export function formatInspection(found: DriveInspection): string {
  const share = ((found.usedBytes / found.capacityBytes) * 100).toFixed(1);
  return [
    `drive ${found.drive} of cluster ${found.cluster}`,
    `set ${found.set}, slot ${found.slot}, generation ${found.generation}, set epoch ${found.setEpoch}`,
    found.state === 'Healthy' ? 'state: Healthy' : `state: ${found.state}: ${found.reason}`,
    `boot ${found.boot}, minimum ballot ${found.driveFloor}, ${typeof found.dirty === 'string' ? `dirty up to ${found.dirty}` : 'clean'}`,
    `space: ${formatSize(found.usedBytes)} of ${formatSize(found.capacityBytes)} used (${share} %)`,
    `  segments of ${formatSize(found.segmentBytes)}, granules of ${formatSize(found.granuleBytes)}, ` +
      `containers of ${formatSize(found.containerBytes)}; ${found.madeSegments} of ${found.segments} segments exist`,
    `  log: ${found.logSegments} segments, ${formatSize(found.liveLogBytes)} live`,
    `  bulk: ${found.bulkSegments} segments, ${formatSize(found.bulkBytes)} in use`,
    `index: ${found.keys} keys, ${found.runs.length} runs`,
    ...found.runs.map(
      (run) => `  run ${run.id}: level ${run.level}, ${run.entries} entries, ${formatSize(run.bytes)} in ${run.extents} extents`,
    ),
    `log: ${found.replayedSegments} segments replayed after the checkpoint, up to batch ${found.lastSequence}`,
    'roots:',
    ...found.roots.map(formatRoot),
    ...found.notes.map((note) => `note: ${note}`),
  ].join('\n');
}

function formatRoot(root: DriveInspection['roots'][number]): string {
  const checkpoint =
    typeof root.checkpoint === 'number' ? `checkpoint ${root.checkpoint}` : root.hasManifest ? 'unreadable manifest' : 'no checkpoint';
  const flags = [root.clean ? 'clean shutdown' : '', root.rebuild ? 'index to be rebuilt' : '']
    .filter((flag) => flag !== '')
    .map((flag) => `, ${flag}`);
  const log = `log from segment ${root.logSegment} (generation ${root.logGeneration}) at ${root.logOffset}`;
  return `  root ${root.sequence}: ${checkpoint}, ${log}, batch ${root.lastSequence}${flags.join('')}`;
}

/** A verification: the counts, then every error. */
export function formatVerification(found: DriveVerification): string {
  const counts = `${found.rows} rows, ${found.records} records, ${found.bulkExtents} bulk extents, ${found.logSegments} log segments`;
  const hidden = found.errorCount - found.errors.length;
  return [
    `${counts}: ${found.errorCount === 0 ? 'no errors' : `${found.errorCount} errors`}`,
    ...found.errors.map((error) => `  ${error}`),
    ...(hidden > 0 ? [`  and ${hidden} more`] : []),
  ].join('\n');
}

/** A rebuild. */
export function formatRebuilt(made: DriveRebuilt): string {
  const reason = made.reason === '' ? '' : ` (${made.reason})`;
  return `the index was rebuilt: ${made.keys} keys; the drive is ${made.state}${reason}, boot ${made.boot}`;
}
