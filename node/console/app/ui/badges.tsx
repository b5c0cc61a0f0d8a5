/** Labels for states, and for what Kubernetes manages. */
import { Tooltip } from '@mantine/core';
import { Ship } from 'lucide-react';
import type { JSX, ReactNode } from 'react';

/** Each has the CSS variables --TONE (marks), --TONE-text and --TONE-surface. */
export type Tone = 'good' | 'busy' | 'warning' | 'critical' | 'neutral';

export function StatusBadge({ tone = 'neutral', children }: { readonly tone?: Tone; readonly children: ReactNode }): JSX.Element {
  return (
    <span className="status-badge" data-tone={tone}>
      {children}
    </span>
  );
}

export function KubernetesBadge({ kind, namespace }: { readonly kind: string; readonly namespace: string }): JSX.Element {
  return (
    <Tooltip
      multiline
      maw={280}
      label={`An ${kind} in the namespace ${namespace} manages this. The operator reverts changes to what it specifies.`}
    >
      <span className="status-badge" data-tone="busy">
        <Ship size={12} aria-hidden /> Kubernetes: {namespace}
      </span>
    </Tooltip>
  );
}
