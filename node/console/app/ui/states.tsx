/** What a page shows instead of content: while it loads, if it is empty, and after an error. */

import { Alert, Anchor, Skeleton, Stack, Text } from '@mantine/core';
import { CircleAlert, type LucideIcon } from 'lucide-react';
import type { JSX, ReactNode } from 'react';
import { Link } from 'react-router';
import { messageOf } from '../../../text/message-of.ts';
import { UserText } from './user-text.tsx';

export function Loading(): JSX.Element {
  return (
    <Stack gap="sm" p="md" role="status" aria-label="Loading">
      <Skeleton height={14} width="40%" />
      <Skeleton height={14} width="75%" />
      <Skeleton height={14} width="60%" />
    </Stack>
  );
}

type EmptyProps = { readonly icon: LucideIcon; readonly title: string; readonly children?: ReactNode; readonly action?: ReactNode };

export function EmptyState({ icon: Icon, title, children, action }: EmptyProps): JSX.Element {
  return (
    <Stack align="center" gap={6} py={48} px="md" ta="center">
      <span className="empty-icon">
        <Icon size={20} aria-hidden />
      </span>
      <Text fw={600}>{title}</Text>
      <Text c="dimmed" size="sm" maw={440} component="div" mb={action === undefined ? 0 : 'xs'}>
        {children}
      </Text>
      {action}
    </Stack>
  );
}

/** The page that explains a denial. */
export function explainPath(action: string, resource: string): string {
  return `/access/explain?${new URLSearchParams({ action, resource })}`;
}

/** Shows nothing without an error. A denial links to its explanation. */
export function ErrorAlert({ error, title }: { readonly error: unknown; readonly title?: string }): JSX.Element | null {
  if (error === null || error === undefined) return null;
  const message = messageOf(error);
  const [, action, resource = '*'] = /not authorized to perform: (\S+)(?: on resource: "?(.+?)"? (?:because|with) )?/.exec(message) ?? [];
  return (
    <Alert color="red" icon={<CircleAlert size={18} aria-hidden />} title={title}>
      <UserText>{message}</UserText>{' '}
      {action !== undefined && (
        <Anchor component={Link} to={explainPath(action, resource)} inherit underline="always">
          Why is this denied?
        </Anchor>
      )}
    </Alert>
  );
}
