/** The frame of a page, and of its sections. */
import { Group, Paper, Stack, Text, Title } from '@mantine/core';
import { useDocumentTitle } from '@mantine/hooks';
import type { JSX, ReactNode } from 'react';
import { UserText } from './user-text.tsx';

type PageProps = {
  readonly title: string;
  /** Above the title, such as a link to the parent page. */
  readonly parent?: ReactNode;
  /** Beside the title. */
  readonly badges?: ReactNode;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
};

export function Page({ title, parent, badges, description, actions, children }: PageProps): JSX.Element {
  useDocumentTitle(`${title} · OpenLake`);
  return (
    <Stack gap="md" className="page">
      <Group justify="space-between" align="flex-end" gap="sm">
        <Stack gap={2} miw={0}>
          {parent}
          <Group gap="xs">
            <Title order={1}>
              <UserText>{title}</UserText>
            </Title>
            {badges}
          </Group>
          {description !== undefined && (
            <Text c="dimmed" component="div">
              {description}
            </Text>
          )}
        </Stack>
        {actions !== undefined && <Group gap="xs">{actions}</Group>}
      </Group>
      {children}
    </Stack>
  );
}

type SectionProps = {
  readonly title?: string;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  /** The content reaches the edges, as a table does. */
  readonly isFlush?: boolean;
  readonly children: ReactNode;
};

export function Section({ title, description, actions, isFlush = false, children }: SectionProps): JSX.Element {
  return (
    <Paper component="section" aria-label={title} className="section">
      {title !== undefined && (
        <Group justify="space-between" align="flex-start" gap="xs" className="section-header">
          <div className="section-heading">
            <Title order={2}>{title}</Title>
            {description !== undefined && (
              <Text c="dimmed" size="sm" component="div">
                {description}
              </Text>
            )}
          </div>
          {actions !== undefined && <Group gap="xs">{actions}</Group>}
        </Group>
      )}
      <div className={isFlush ? undefined : 'section-body'}>{children}</div>
    </Paper>
  );
}
