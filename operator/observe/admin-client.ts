/** Queries the nodes' admin API, and derives the health of the erasure sets from the responses. */

import type { ConfigView, HealView, InfoView, SetsView, SurveyView } from '../../node/admin/schemas.ts';
import { httpRequest } from '../../node/client/http-request.ts';
import { joinEndpoint } from '../../node/config/check.ts';
import type { NodeReport } from '../../node/layout/progress.ts';
import { deadlineAfter } from '../../node/runtime/deadline.ts';
import type { LoadSummary } from '../../node/text/load-summary.ts';
import { messageOf } from '../../node/text/message-of.ts';
import type { LayoutStatus, MemberStatus } from '../api/status.ts';
import type { PortOffsets } from '../desired/config.ts';
import { mergeSetViews, type SetHealth } from '../plan/health/sets.ts';
import { type NodeView, type ObservedAnswer } from '../plan/snapshot.ts';
import { type AdminTls, connectPinned } from './pinned-connection.ts';

export type AdminAccess = {
  readonly adminPort: number;
  readonly portOffsets?: PortOffsets | undefined;
  readonly token: string;
  /** How long a connection may be silent. */
  readonly timeoutMs: number;
  /** Ends all requests. */
  readonly deadline?: AbortSignal;
  /** The pinned certificates of the nodes; undefined without TLS. */
  readonly tls?: AdminTls | undefined;
  /** The clock that timestamps the responses. */
  readonly nowMs: () => number;
};

/** Each gets four connections. More TLS handshakes at once could exhaust the timeout of healthy members on the operator's own CPU. */
const MEMBERS_AT_ONCE = 64;

/**
 * All requests to a member end after this many timeouts. A slow one may never be silent for long, and while it is awaited, the views of
 * the others age until their sets are Unknown.
 */
const TIMEOUTS_PER_MEMBER = 3;

/** The responses of these members, by ID. */
export async function fetchAnswers(asked: readonly (readonly [MemberStatus, AdminAccess])[]): Promise<Map<number, ObservedAnswer>> {
  const answers: (readonly [number, ObservedAnswer])[] = [];
  const waiting = asked.entries();
  const work = async (): Promise<void> => {
    for (const [index, [member, access]] of waiting) answers[index] = [member.id, await fetchAnswer(member, access)];
  };
  await Promise.all(Array.from({ length: MEMBERS_AT_ONCE }, work));
  return new Map(answers);
}

export async function fetchAnswer(member: MemberStatus, given: AdminAccess): Promise<ObservedAnswer> {
  const access = { ...given, deadline: deadlineAfter(TIMEOUTS_PER_MEMBER * given.timeoutMs) };
  const [info, config, view, report] = await Promise.all([
    fetchInfo(member, access),
    getJson(member, '/v1/config', access).catch(() => undefined),
    fetchView(member, access),
    getJson(member, '/v1/rebalance', access).catch(() => undefined),
  ]);
  const error = 'error' in info ? info.error : undefined;
  const heal = isFullyRedundant(view)
    ? undefined
    : ((await getJson(member, '/v1/heal', access).catch(() => undefined)) as HealView | undefined);
  const isStarting = error !== undefined && config !== undefined;
  const survey = isStarting ? ((await getJson(member, '/v1/survey', access).catch(() => undefined)) as SurveyView | undefined) : undefined;
  return {
    ...(survey === undefined ? {} : { surveys: survey.surveys }),
    info: 'error' in info ? undefined : info,
    config: config as ConfigView | undefined,
    view,
    error,
    ...(heal === undefined ? {} : { heal }),
    ...(error === undefined && report !== undefined ? { rebalance: report as NodeReport } : {}),
  };
}

/** The reports of all reachable members about their layout, drives and moves. */
export async function fetchReports(members: readonly MemberStatus[], access: AdminAccess): Promise<NodeReport[]> {
  const reports = await Promise.all(members.map((member) => getJson(member, '/v1/rebalance', access).catch(() => undefined)));
  return reports.filter((report) => report !== undefined) as NodeReport[];
}

/** Any node answers for the whole cluster. Undefined if none of these does. */
export async function fetchLoad(members: readonly MemberStatus[], access: AdminAccess): Promise<LoadSummary | undefined> {
  for (const member of members) {
    const load = await getJson(member, '/v1/load', access).catch(() => undefined);
    if (load !== undefined) return load as LoadSummary;
  }
  return undefined;
}

/** Whether none of the node's own drives reports missing data. */
function isFullyRedundant(view: NodeView | undefined): boolean {
  const own = (view?.sets ?? []).flatMap(({ slots }) => slots.filter(({ nodeId }) => nodeId === view?.nodeId));
  return own.every(({ redundancy = 'Redundant' }) => redundancy === 'Redundant');
}

export async function fetchInfo(member: MemberStatus, access: AdminAccess): Promise<InfoView | { readonly error: string }> {
  try {
    return (await getJson(member, '/v1/info', access)) as InfoView;
  } catch (error) {
    return { error: access.deadline?.aborted === true ? `${member.address} responds too slowly` : messageOf(error) };
  }
}

/** Queries all members for their view of the sets and merges the responses. */
export async function fetchSetHealth(
  cluster: { readonly members: readonly MemberStatus[]; readonly layout: LayoutStatus },
  access: AdminAccess,
): Promise<SetHealth[]> {
  const views = await fetchViews(cluster.members, access);
  return mergeSetViews(cluster.layout, { views, nowMs: access.nowMs(), nodes: cluster.members.length });
}

/** Of the members that respond. */
export async function fetchViews(members: readonly MemberStatus[], access: AdminAccess): Promise<NodeView[]> {
  const answers = await Promise.all(members.map((member) => fetchView(member, access)));
  return answers.filter((view) => view !== undefined);
}

async function fetchView(member: MemberStatus, access: AdminAccess): Promise<NodeView | undefined> {
  try {
    const { sets, otherSets, hintsHeld, peers, slowMembers } = (await getJson(member, '/v1/sets?scope=own', access)) as SetsView;
    const optional = { ...(hintsHeld === undefined ? {} : { hintsHeld }), ...(peers && { peers }), ...(otherSets && { otherSets }) };
    return {
      nodeId: member.id,
      atMs: access.nowMs(),
      sets,
      ...optional,
      ...(slowMembers && { slowMembers }),
    };
  } catch {
    return undefined;
  }
}

/** Far above any real response, which has a few KiB for each set. */
const MAX_BODY_BYTES = 16 * 1024 * 1024;

async function getJson(member: MemberStatus, path: string, access: AdminAccess): Promise<unknown> {
  const { timeoutMs, token, deadline: signal } = access;
  signal?.throwIfAborted();
  const port = access.adminPort + (access.portOffsets?.[member.nodeName] ?? 0);
  const connection = access.tls === undefined ? undefined : await connectPinned({ address: member.address, port, timeoutMs }, access.tls);
  const url = `http://${joinEndpoint(member.address, port)}${path}`;
  const headers = { authorization: `Bearer ${token}` };
  const { status, body } = await httpRequest(url, { headers, connection, signal, idleTimeoutMs: timeoutMs, maximumBytes: MAX_BODY_BYTES });
  if (status !== 200) throw new Error(`${url} returned status ${status}`);
  try {
    return JSON.parse(body);
  } catch {
    throw new Error(`${url} returned invalid JSON`);
  }
}
