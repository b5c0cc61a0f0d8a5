/** What is wrong, with its cause and the next step, and the background work that repairs it. */
import { Anchor, Progress } from '@mantine/core';
import { ChevronRight, Info, OctagonAlert, TriangleAlert } from 'lucide-react';
import { type JSX, useState } from 'react';
import type { Activity, Problem } from '../../../cluster-api/contract.ts';
import { CodeBlock } from '../ui/copy.tsx';
import { countOf, formatDuration } from '../ui/format.ts';
import { Section } from '../ui/page.tsx';
import { UserText } from '../ui/user-text.tsx';

const SHOWN_AT_FIRST = 3;
const SEVERITIES = {
  critical: { Icon: OctagonAlert, tone: 'critical', label: 'Critical' },
  warning: { Icon: TriangleAlert, tone: 'warning', label: 'Warning' },
  info: { Icon: Info, tone: 'busy', label: 'Notice' },
} as const;

/** The first few items, and the button that shows the rest. */
function useShortList<Item>(items: readonly Item[]): readonly [readonly Item[], JSX.Element | undefined] {
  const [isLong, setLong] = useState(false);
  if (items.length <= SHOWN_AT_FIRST) return [items, undefined];
  const toggle = (
    <Anchor component="button" size="sm" c="var(--accent)" aria-expanded={isLong} onClick={() => setLong(!isLong)}>
      {isLong ? 'Show fewer' : `Show all ${items.length}`}
    </Anchor>
  );
  return [isLong ? items : items.slice(0, SHOWN_AT_FIRST), toggle];
}

export function Problems({ problems }: { readonly problems: readonly Problem[] }): JSX.Element {
  const [shown, toggle] = useShortList(problems);
  return (
    <Section title={problems.every(({ severity }) => severity === 'info') ? 'Notices' : 'Problems'} actions={toggle} isFlush>
      {shown.map((problem, index) => (
        <ProblemRow key={`${problem.title} ${problem.nodes.join()}`} problem={problem} isFirst={index === 0} />
      ))}
    </Section>
  );
}

function ProblemRow({ problem, isFirst }: { readonly problem: Problem; readonly isFirst: boolean }): JSX.Element {
  const { severity, title, cause, nextStep, command, nodes } = problem;
  const { Icon, tone, label } = SEVERITIES[severity];
  return (
    <details className="problem" data-tone={tone} open={isFirst && severity !== 'info'}>
      <summary>
        <Icon size={16} role="img" aria-label={label} />
        <UserText>{title}</UserText>
        {nodes.length > 1 && <span className="caption">{countOf(nodes.length, 'node')}</span>}
        <ChevronRight size={15} className="problem-chevron" aria-hidden />
      </summary>
      <div className="problem-body">
        <dl className="properties">
          <dt>Cause</dt>
          <dd>
            <UserText>{cause}</UserText>
          </dd>
          <dt>Next step</dt>
          <dd>
            <UserText>{nextStep}</UserText>
            {command !== undefined && <CodeBlock code={command} label="command" />}
          </dd>
        </dl>
      </div>
    </details>
  );
}

export function Activities({ activities }: { readonly activities: readonly Activity[] }): JSX.Element {
  const [shown, toggle] = useShortList(activities);
  return (
    <Section title="In progress" actions={toggle} isFlush>
      {shown.map(({ kind, title, detail, progress, secondsLeft }) => (
        <div key={`${kind} ${title}`} className="activity">
          <p>
            <UserText>{title}</UserText>
            {/* Rounded down, because 100% would claim that it is done. */}
            {progress !== null && <span>{Math.floor(progress * 100)}%</span>}
          </p>
          {progress !== null && <Progress value={Math.floor(progress * 100)} size={5} color="var(--busy)" aria-label={title} />}
          <span className="caption">{[detail, secondsLeft === null ? '' : `About ${formatDuration(secondsLeft)} left.`].join(' ')}</span>
        </div>
      ))}
    </Section>
  );
}
