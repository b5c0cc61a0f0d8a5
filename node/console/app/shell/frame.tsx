/** The navigation around every page. It lists only the pages that the user may see. */
import { ActionIcon, AppShell, Burger, Group, Text, Tooltip, useComputedColorScheme, useMantineColorScheme } from '@mantine/core';
import { useDisclosure } from '@mantine/hooks';
import {
  Activity,
  Database,
  FileText,
  KeyRound,
  LogOut,
  type LucideIcon,
  Moon,
  Shield,
  ShieldQuestion,
  Sun,
  User,
  Users,
} from 'lucide-react';
import type { JSX } from 'react';
import { Navigate, NavLink, Outlet } from 'react-router';
import { STATUS_ACTION } from '../../../cluster-api/contract.ts';
import { UploadTray } from '../objects/upload-tray.tsx';
import { useConsole } from '../session/context.ts';
import { usePermissions } from '../session/permissions.ts';
import { UserText } from '../ui/user-text.tsx';
import { Logo } from './logo.tsx';

const PAGE_PERMISSIONS = {
  overview: { action: STATUS_ACTION, resource: '*' },
  users: { action: 'iam:ListUsers', resource: '*' },
  groups: { action: 'iam:ListGroups', resource: '*' },
  roles: { action: 'iam:ListRoles', resource: '*' },
  policies: { action: 'iam:ListPolicies', resource: '*' },
} as const;

const KIND_NAMES = { root: 'Root user', user: 'IAM user', role: 'Role' } as const;

export function StartPage(): JSX.Element | null {
  const may = usePermissions(PAGE_PERMISSIONS);
  return may.isPending ? null : <Navigate to={may.overview ? '/overview' : '/buckets'} replace />;
}

export function Frame(): JSX.Element {
  const { settings } = useConsole();
  const may = usePermissions(PAGE_PERMISSIONS);
  const [isOpen, { toggle, close }] = useDisclosure();
  const link = (to: string, Icon: LucideIcon, label: string): JSX.Element => (
    <NavLink to={to} className="navigation-link" onClick={close}>
      <Icon size={16} aria-hidden />
      {label}
    </NavLink>
  );
  return (
    <AppShell
      header={{ height: { base: 52, sm: 0 } }}
      navbar={{ width: 216, breakpoint: 'sm', collapsed: { mobile: !isOpen } }}
      padding={{ base: 'sm', sm: 'xl' }}
      styles={{ root: { '--app-shell-border-color': 'var(--border)' } }}
    >
      <AppShell.Header hiddenFrom="sm">
        <Group h="100%" px="sm" justify="space-between">
          <Logo />
          <Burger opened={isOpen} onClick={toggle} size="sm" aria-label="Navigation" aria-expanded={isOpen} />
        </Group>
      </AppShell.Header>
      <AppShell.Navbar p="xs" aria-label="Main">
        <AppShell.Section px={10} pt={14} visibleFrom="sm">
          <Logo />
        </AppShell.Section>
        <AppShell.Section grow>
          <div className="navigation-heading">
            <UserText isTruncated>{`Cluster ${settings.clusterName}`}</UserText>
          </div>
          {may.overview && link('/overview', Activity, 'Overview')}
          {link('/buckets', Database, 'Buckets')}
          <div className="navigation-heading">Access</div>
          {may.users && link('/access/users', User, 'Users')}
          {may.groups && link('/access/groups', Users, 'Groups')}
          {may.roles && link('/access/roles', Shield, 'Roles')}
          {may.policies && link('/access/policies', FileText, 'Policies')}
          {link('/access/keys', KeyRound, 'My keys')}
          {link('/access/explain', ShieldQuestion, 'Check access')}
        </AppShell.Section>
        <Account />
      </AppShell.Navbar>
      <AppShell.Main>
        <Outlet />
      </AppShell.Main>
      <UploadTray />
    </AppShell>
  );
}

function Account(): JSX.Element {
  const { session, signOut } = useConsole();
  const { kind, name, label } = session.identity;
  const { setColorScheme } = useMantineColorScheme();
  const other = useComputedColorScheme() === 'dark' ? 'light' : 'dark';
  return (
    <Group gap={2} wrap="nowrap" pl={10} py={4}>
      <Text component="div" flex={1} miw={0} fw={500} lh={1.35}>
        <UserText isTruncated>{label}</UserText>
        <Text c="dimmed" size="xs" truncate>
          {KIND_NAMES[kind]} {kind === 'role' && name}
        </Text>
      </Text>
      <Tooltip label={`Use the ${other} theme`}>
        <ActionIcon aria-label={`Use the ${other} theme`} onClick={() => setColorScheme(other)}>
          {other === 'dark' ? <Moon size={16} aria-hidden /> : <Sun size={16} aria-hidden />}
        </ActionIcon>
      </Tooltip>
      <Tooltip label="Sign out">
        <ActionIcon aria-label="Sign out" onClick={signOut}>
          <LogOut size={16} aria-hidden />
        </ActionIcon>
      </Tooltip>
    </Group>
  );
}
