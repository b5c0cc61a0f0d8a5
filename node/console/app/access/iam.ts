/** Reads and changes identities. It uses IAM's Query protocol directly, because the SDK drops OpenLake's extensions and error details. */
import { type UseMutationResult, useMutation, useQuery, useQueryClient } from '@tanstack/react-query';
import type { Api } from '../api/api.ts';
import { useConsole } from '../session/context.ts';
import { usePermissions } from '../session/permissions.ts';

export const KINDS = {
  user: { word: 'User', plural: 'users', title: 'Users' },
  group: { word: 'Group', plural: 'groups', title: 'Groups' },
  role: { word: 'Role', plural: 'roles', title: 'Roles' },
  policy: { word: 'Policy', plural: 'policies', title: 'Policies' },
} as const;

export type Kind = keyof typeof KINDS;
/** `arn` is empty in lists that omit it. */
export type Entity = { readonly kind: Kind; readonly name: string; readonly arn: string; readonly field: (name: string) => string };
export type Call = readonly [action: string, parameters: Readonly<Record<string, string>>];
export type Listing = {
  readonly items: readonly Element[];
  readonly isPending: boolean;
  readonly isAllowed: boolean;
  readonly error: unknown;
};

/** The text of a child element; empty if there is none. */
export function fieldOf(element: Element, name: string): string {
  return [...element.children].find(({ localName }) => localName === name)?.textContent ?? '';
}

export function entityOf(kind: Kind, element: Element): Entity {
  const field = (name: string): string => fieldOf(element, name);
  return { kind, name: field(`${KINDS[kind].word}Name`), arn: field('Arn') || field('PolicyArn'), field };
}

/** The parameter that names the entity in a request. */
export function named({ kind, name, arn }: Pick<Entity, 'kind' | 'name' | 'arn'>): Call[1] {
  return kind === 'policy' ? { PolicyArn: arn } : { [`${KINDS[kind].word}Name`]: name };
}

export const isBuiltIn = ({ arn }: Entity): boolean => arn.startsWith('arn:aws:iam::aws:');

/** A policy is found by its ARN, which its name does not determine. */
export function pathOf({ kind, name, arn }: Pick<Entity, 'kind' | 'name' | 'arn'>): string {
  const query = kind === 'policy' && arn !== '' ? `?${new URLSearchParams({ arn })}` : '';
  return `/access/${KINDS[kind].plural}/${encodeURIComponent(name)}${query}`;
}

/** IAM returns documents URL-encoded. One without line breaks is indented for reading. */
export function decodeDocument(encoded: string): string {
  const text = decodeURIComponent(encoded);
  return text === '' || text.trim().includes('\n') ? text : JSON.stringify(JSON.parse(text), null, 2);
}

/** The first element of the response that matches the selector. */
export async function readOne(api: Api, call: Call, selector: string): Promise<Element> {
  const found = (await api.iamQuery(...call)).querySelector(selector);
  if (found === null) throw new Error(`The response to ${call[0]} has no ${selector}.`);
  return found;
}

/** The members of all pages. */
export async function readAll(api: Api, [action, parameters]: Call): Promise<readonly Element[]> {
  const members: Element[] = [];
  let marker = '';
  do {
    const page = await api.iamQuery(action, { ...parameters, MaxItems: '1000', ...(marker === '' ? {} : { Marker: marker }) });
    members.push(...page.querySelectorAll(`${action}Result > * > member`));
    marker = page.querySelector('Marker')?.textContent ?? '';
  } while (marker !== '');
  return members;
}

/** A `*` at the end of the resource, or as a value of the context, asks whether it is allowed for any name. */
export function useMay(action: string, resource: string, context: Call[1] = {}): boolean {
  const hasWildcards = [resource, ...Object.values(context)].some((text) => text.endsWith('*'));
  return usePermissions({ it: { action: `iam:${action}`, resource, context, ...(hasWildcards ? { hasWildcards } : {}) } }).it;
}

/** Lists only if the user may. */
export function useListing(call: Call, resource = '*'): Listing {
  const { api } = useConsole();
  const may = usePermissions({ list: { action: `iam:${call[0]}`, resource } });
  const { data, error, isPending } = useQuery({ queryKey: ['iam', call], enabled: may.list, queryFn: () => readAll(api, call) });
  return { items: data ?? [], error, isAllowed: may.list, isPending: may.isPending || (may.list && isPending) };
}

export const listCall = (kind: Kind): Call => [`List${KINDS[kind].title}`, {}];

/** Reloads what a change may have affected, including the user's own permissions. */
export function useRefresh(): (refetchType?: 'active' | 'none') => Promise<unknown> {
  const client = useQueryClient();
  return (refetchType = 'active') =>
    Promise.all(['iam', 'permissions'].map((key) => client.invalidateQueries({ queryKey: [key], refetchType })));
}

/** The result of `run` is dropped, so that no secret reaches the cache. */
export function useChange(run: () => Promise<unknown>, onSuccess?: () => void): UseMutationResult<void, Error, void> {
  const refresh = useRefresh();
  return useMutation({
    // The cache would otherwise keep `run`, and through it the state of a closed dialog.
    gcTime: 0,
    mutationFn: async () => {
      await run();
    },
    onSuccess: () => onSuccess?.(),
    onSettled: () => void refresh(),
  });
}
