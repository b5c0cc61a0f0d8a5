/**
 * `openlake recover`: reads the layout from drives, and describes their cluster or prints a resource that adopts it.
 *
 * Exit codes: 0 success, 1 the layout cannot be recovered, 2 usage error.
 */

import { Type } from 'typebox';
import { check, describeProblem } from '../config/check.ts';
import { checkLayoutRecord } from '../config/layout-record.ts';
import { type Recovery, recoverLayout, type Survey, SurveySchema } from '../config/layout-recovery.ts';
import { surveyDrives } from '../engine/drive-survey.ts';
import { installedVersion } from '../runtime/installation.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextFile } from '../text/text-file.ts';
import { adoptingResource, formatRecovery } from './recovery-report.ts';
import { parseCommandLine, runCommand, UsageError } from './run-command.ts';

const HELP = `Usage: openlake recover [PATH ...] [--from FILE ...] [--cluster ID] [--survey | --resource]

Reads the layout that every drive stores, and shows the cluster's ID, pools, members and erasure sets. PATH is a drive: a
directory or a block device that no node has open. It changes no data.

  --survey      print what the drives store, as JSON without secrets, for --from on another machine
  --from FILE   also use the drives of another machine, from the output of --survey
  --cluster ID  the cluster to recover, if the drives belong to several
  --resource    print an OpenLakeCluster that adopts the drives, as JSON
  --help        show this help`;

const MAX_SURVEY_BYTES = 64 * 1024 * 1024;

const options = {
  survey: { type: 'boolean' },
  from: { type: 'string', multiple: true },
  cluster: { type: 'string' },
  resource: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

function readSurveys(file: string): Survey[] {
  try {
    const text = readTextFile(file, { maximumBytes: MAX_SURVEY_BYTES, onlyFiles: false });
    const { value, problems } = check(Type.Array(SurveySchema), JSON.parse(text));
    if (problems.length > 0) throw new Error(problems.slice(0, 3).map(describeProblem).join('; '));
    const surveys = value as Survey[];
    for (const { record } of surveys) if (record !== undefined) checkLayoutRecord(record);
    return surveys;
  } catch (error) {
    throw new Error(`--from ${file}: expected the output of --survey (${messageOf(error)})`, { cause: error });
  }
}

function recover(surveys: readonly Survey[], wanted: string | undefined): Recovery {
  const found = [...new Set(surveys.flatMap(({ drives }) => drives.flatMap(({ place }) => place?.cluster ?? [])))];
  const [id, other] = found.filter((cluster) => cluster === (wanted ?? cluster));
  if (found.length === 0) throw new Error('none of the paths holds a drive');
  if (id === undefined) throw new Error(`--cluster ${wanted}: expected ${found.join(' or ')}`);
  if (other !== undefined) throw new Error(`the drives belong to the clusters ${found.join(', ')}: select one with --cluster`);
  const machines = surveys.map((survey) => ({ ...survey, name: survey.record?.writer.name ?? '' }));
  const result = recoverLayout(id, machines);
  if (result.kind === 'recovered') return result.recovery;
  if (result.kind === 'conflict') throw new Error(result.message);
  if (surveys.some(({ drives }) => drives.some(({ place, problem }) => place?.cluster === id && problem !== '')))
    throw new Error(`no layout could be read from the drives of cluster ${id}: see the warnings, and stop the nodes that have them open`);
  throw new Error(
    `no layout could be read from the drives of cluster ${id}. If an earlier release used them last, create the resource with its ` +
      `original pools and spec.adopt: ${id}`,
  );
}

async function main(): Promise<string> {
  const { values, positionals } = parseCommandLine(options);
  if (values.help === true) return HELP;
  if (positionals.length === 0 && values.from === undefined) throw new UsageError('no drives: expected a PATH or --from FILE');
  if (values.survey === true && values.resource === true) throw new UsageError('--survey and --resource exclude each other');
  const surveys = [...(values.from ?? []).flatMap(readSurveys), ...(await surveyDrives(positionals))];
  for (const { problem } of surveys.flatMap(({ drives }) => drives)) if (problem !== '') console.error(`warning: ${problem}`);
  if (values.survey === true) return JSON.stringify(surveys);
  const recovery = recover(surveys, values.cluster);
  return values.resource === true ? JSON.stringify(adoptingResource(recovery, installedVersion()), null, 2) : formatRecovery(recovery);
}

await runCommand('recover', async () => console.log(await main()));
