/** Reads the commands of a documentation page, as a user would copy them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './real-nodes.ts';

/** These nodes have neither the image of the start page's Job nor DNS for Services. test/kube/start-page.test.ts runs it. */
const FOR_THE_JOB = /trial-team\.yaml|job\/hello/;

/** The commands in the shell blocks of a section, and those in its text that begin with `kubectl`. */
export function commandsOf(page: string, title: string): readonly string[] {
  const text = readFileSync(join(root, 'docs', page), 'utf8');
  const section = text.split(/^## /m).find((part) => part.startsWith(`${title}\n`)) ?? '';
  return [...section.matchAll(/```sh\n([\s\S]*?)```|`(kubectl [^`]+)`/g)]
    .map(([, block, inline]) => block ?? inline ?? '')
    .flatMap((block) =>
      block
        .replaceAll(/\\\n\s*/g, ' ')
        .trim()
        .split('\n'),
    )
    .filter((line) => !FOR_THE_JOB.test(line));
}

const endOfWait = (lines: readonly string[]): number => lines.findIndex((line) => line.includes('--for=condition=Ready')) + 1;

/** The start page's commands for Kubernetes in the folder of a release: its own until the cluster is ready, then the common ones. */
export function startFromRelease(): readonly string[] {
  const [own, common] = [commandsOf('start.md', 'From a release'), commandsOf('start.md', 'On a Kubernetes cluster')];
  const push = own.findIndex((line) => line.includes('push.sh'));
  return [...own.slice(push, endOfWait(own)), ...common.slice(endOfWait(common))];
}
