/** The problems of nodes and of the network between them. They follow docs/operating/troubleshooting.md. Pure. */
import { NETWORK_REASONS, type NetworkReason } from '../admin/network-schema.ts';
import type { Problem } from '../cluster-api/contract.ts';
import { neededValue } from '../config/memory-need.ts';
import { count } from '../text/count.ts';
import { causeOf } from '../text/slow-member.ts';
import { spell } from '../text/transfer-reasons.ts';
import { cacheLoss, type Facts, type Finding, problemOf } from './findings.ts';
import { type Member, partitioned } from './members.ts';
import type { Validity } from './report.ts';
import {
  certificateCommand,
  clockCommand,
  list,
  logCommand,
  nodeCommand,
  restartCommand,
  sentence,
  settingsOf,
  statusCommand,
} from './wording.ts';

/** Fraction of a certificate's lifetime, as for the operator's CertificateExpiresSoon. cert-manager renews when a third is left. */
const EXPIRES_SOON = 1 / 6;
/** Nodes reject requests from a peer that is 5 s ahead. */
const CLOCK_WARNING_MS = 2_000;

export function nodeProblems(facts: Facts): Problem[] {
  return [linkProblems, networkProblems, settingProblems, memoryProblems, timeProblems, reportProblems].flatMap((find) => find(facts));
}

type NodeFinding = Omit<Finding, 'title'> & { readonly verbs: readonly [one: string, many: string] };

/** `describe` gets the first of the nodes. */
function nodeProblem(found: readonly Member[], describe: (first: Member) => NodeFinding): Problem[] {
  return problemOf(
    found,
    ({ status }) => [status.id],
    (first) => {
      const { verbs, cause, ...finding } = describe(first);
      if (found.length === 1) return { ...finding, title: `${first.status.name} ${verbs[0]}`, cause: sentence(cause) };
      const names = list(found.map(({ status }) => status.name));
      return { ...finding, title: `${count(found.length, 'node')} ${verbs[1]}`, cause: `Affected: ${names}. ${sentence(cause)}` };
    },
  );
}

function linkProblems(facts: Facts): Problem[] {
  const { members, site } = facts;
  const cut = partitioned(members);
  const down = members.filter((member) => member.status.state === 'Unreachable' && !cut.includes(member));
  const starting = members.filter(({ status }) => status.state === 'Starting');
  return [
    ...nodeProblem(cut, ({ status }) => ({
      severity: 'critical',
      verbs: ['is cut off from other nodes', 'cannot reach all of their peers'],
      cause: `The nodes are running, but links between them are down, most of them at ${status.name}. Requests to these nodes may fail.`,
      nextStep: 'Check the network, firewalls and certificates for the peer port.',
      command: logCommand(site, status),
    })),
    ...nodeProblem(down, ({ status }) => ({
      severity: 'warning',
      verbs: ['is unreachable', 'are unreachable'],
      cause: `${sentence(`The connection to ${status.address} is down: ${status.reason}`)}${cacheLoss(facts)}`,
      nextStep: `Check the machine and its ${site.platform === 'kubernetes' ? 'pod' : 'process'}. A node heals automatically when it returns.`,
      command: nodeCommand(site, status),
    })),
    ...nodeProblem(starting, ({ status }) => ({
      severity: 'info',
      verbs: ['is starting', 'are starting'],
      cause: status.reason,
      nextStep: 'If this takes more than a few minutes, read the log.',
      command: logCommand(site, status),
    })),
  ];
}

const NETWORK_FINDINGS: Readonly<Record<NetworkReason, Pick<NodeFinding, 'severity' | 'verbs'>>> = {
  StorageAddressMissing: { severity: 'warning', verbs: ['is not on the storage network', 'are not on the storage network'] },
  StorageNetworkUnreachable: { severity: 'warning', verbs: ['misses peers on the storage network', 'miss peers on the storage network'] },
  FasterInterfaceIdle: { severity: 'info', verbs: ['has a faster network interface', 'have faster network interfaces'] },
};

function networkProblems({ members }: Facts): Problem[] {
  return NETWORK_REASONS.flatMap((reason) =>
    nodeProblem(
      members.filter(({ report }) => report?.network?.problem?.reason === reason),
      ({ report }) => {
        const { cause = '', remedy = '' } = report?.network?.problem ?? {};
        return { ...NETWORK_FINDINGS[reason], cause, nextStep: sentence(remedy) };
      },
    ),
  );
}

function settingProblems({ members, site }: Facts): Problem[] {
  const rejecting = members.filter(({ report }) => report !== undefined && report.configRefusal !== '');
  const waiting = members.filter(({ report }) => report !== undefined && report.restartKeys.length > 0);
  return [
    ...nodeProblem(rejecting, ({ status, report }) => ({
      severity: 'warning',
      verbs: ['rejected its configuration', 'rejected their configuration'],
      cause: `The previous configuration stays in effect: ${report?.configRefusal}`,
      nextStep: 'Correct the configuration. No restart is needed.',
      command: logCommand(site, status),
    })),
    ...nodeProblem(waiting, ({ status, report }) => ({
      severity: 'info',
      verbs: ['needs a restart', 'need a restart'],
      cause: `These settings take effect at the next start: ${list(report?.restartKeys ?? [])}`,
      nextStep:
        site.platform === 'hosts'
          ? 'Restart one node at a time, and wait until the cluster is healthy again.'
          : 'The operator restarts nodes when the erasure sets tolerate it.',
      command: restartCommand(site, status),
    })),
  ];
}

/** The nodes of a local cluster get what the machine has. */
function memoryProblems({ members, site }: Facts): Problem[] {
  const short = members.filter(({ report }) => report?.memoryShortage !== undefined);
  const [need] = short
    .flatMap(({ report }) => report?.memoryShortage ?? [])
    .toSorted((left, right) => right.neededBytes - left.neededBytes);
  if (need === undefined || site.platform === 'local') return [];
  return nodeProblem(short, () => ({
    severity: 'info',
    verbs: ['has too little memory for full speed', 'have too little memory for full speed'],
    cause: `The memory budget is too small for ${need.purpose}`,
    nextStep: `Set ${spell('io.memory', settingsOf(site))} to ${neededValue(need)}. It takes effect with a restart.`,
  }));
}

function timeProblems({ members, site, nowMs }: Facts): Problem[] {
  const reporting = members.filter(({ report }) => report !== undefined);
  const isSoon = ({ fromMs, untilMs }: Validity): boolean => untilMs <= nowMs || untilMs - nowMs < (untilMs - fromMs) * EXPIRES_SOON;
  // Infinite unless one of its certificates expires soon.
  const leftMs = ({ report }: Member): number =>
    Math.min(...(report?.certificates ?? []).filter(isSoon).map(({ untilMs }) => untilMs - nowMs));
  const expiring = reporting.filter((member) => leftMs(member) < Infinity).toSorted((left, right) => leftMs(left) - leftMs(right));
  // The median, because the clock of the collecting node may be the wrong one.
  const offsets = reporting.map(({ observed }) => observed.clockOffsetMs).toSorted((left, right) => left - right);
  const skewMs = ({ observed }: Member): number => observed.clockOffsetMs - (offsets[Math.floor(offsets.length / 2)] ?? 0);
  const skewed = reporting.filter((member) => Math.abs(skewMs(member)) > CLOCK_WARNING_MS);
  return [
    ...nodeProblem(expiring, (first) => {
      const isOver = leftMs(first) <= 0;
      const time = new Date(nowMs + leftMs(first)).toISOString().slice(0, 16).replace('T', ' ');
      return {
        severity: isOver ? 'critical' : 'warning',
        verbs: isOver
          ? ['has an expired certificate', 'have expired or expiring certificates']
          : ['has an expiring certificate', 'have expiring certificates'],
        cause: `The certificate of ${first.status.name} is valid until ${time} UTC. After that, new connections fail.`,
        nextStep: 'Renew the certificate. No restart is needed.',
        command: certificateCommand(site),
      };
    }),
    ...nodeProblem(skewed, (first) => {
      const amount = `${count(Math.round(Math.abs(skewMs(first)) / 1000), 'second')} ${skewMs(first) > 0 ? 'ahead' : 'behind'}`;
      return {
        severity: 'warning',
        verbs: ['has a wrong clock', 'have wrong clocks'],
        cause: `The clock of ${first.status.name} is ${amount}. A node that is more than 5 seconds ahead cannot write.`,
        nextStep: 'Synchronize the clock with NTP.',
        command: clockCommand(site, first.status),
      };
    }),
  ];
}

function reportProblems({ members, site }: Facts): Problem[] {
  const mute = members.filter(({ report, observed }) => report === undefined && observed.linkFailure === undefined);
  const failing = (failure: string): Member[] => mute.filter(({ observed }) => observed.failure === failure);
  // The admin port of a slow node is slow too. A slow drive does not explain it.
  const silent = failing('silent').filter(({ slow }) => slow.every((entry) => causeOf(entry) === 'Drive'));
  const verbs = ['reports no details', 'report no details'] as const;
  const unknown = 'Drive failures and traffic there are not shown.';
  const older = failing('unsupported');
  const versions = [...new Set(members.flatMap(({ report }) => report?.version ?? []))].toSorted();
  const running = [...versions, ...(older.length > 0 ? ['a release that reports no details'] : [])];
  const mixed = problemOf(
    running.length > 1 ? [older] : [],
    (nodes) => nodes.map(({ status }) => status.id),
    () => ({
      severity: 'info',
      title: 'Nodes run different versions',
      cause: `They run ${list(running)}. This is normal during an upgrade.`,
      nextStep: site.platform === 'hosts' ? 'Upgrade the remaining nodes, one at a time.' : 'Wait for the upgrade to finish.',
      command: statusCommand(site),
    }),
  );
  return [
    ...nodeProblem(silent, ({ status }) => ({
      severity: 'warning',
      verbs,
      cause: `The peer port responds, but the admin port does not. ${unknown}`,
      nextStep: 'Allow connections between nodes on the admin port. If they are allowed, restart the node.',
      command: logCommand(site, status),
    })),
    ...nodeProblem(failing('refused'), ({ status }) => ({
      severity: 'warning',
      verbs,
      cause: `The admin token or the clock differs between nodes. ${unknown}`,
      nextStep: 'Give all nodes the same admin token, and synchronize their clocks.',
      command: clockCommand(site, status),
    })),
    ...mixed,
  ];
}
