/** A namespace whose RoleBinding, or whose operator's ServiceAccount, changes. test/kube/teams.test.ts has the real authorizer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import { ApiError } from '../../../operator/kube/errors.ts';
import type { Member } from '../../../operator/tenants/members.ts';
import { checkNamespace, type NamespaceState } from '../../../operator/tenants/namespaces.ts';
import type { PassContext } from '../../../operator/tenants/pass.ts';
import { recordBindings } from '../../../operator/tenants/recorded-bindings.ts';

const bindingFor = (name: string, metadata: object = {}) => ({
  metadata: { uid: 'first', ...metadata },
  subjects: [{ kind: 'ServiceAccount', namespace: 'home', name }],
});

class Team {
  account = 'old';
  binding: ReturnType<typeof bindingFor> | undefined = bindingFor('old');
  /** Another binding, of the name `second`. */
  second: ReturnType<typeof bindingFor> | undefined;
  /** How often the record has been written. */
  writes = 0;
  /** The answer of the authorizer, if it does not follow from the binding. */
  review: { readonly allowed: boolean; readonly reason?: string } | undefined;
  /** The status with which reads of the binding fail. */
  failure: number | undefined;
  from = 'All';
  #annotations = {};
  #state: NamespaceState | undefined;
  #nowMs = 0;

  restartAs(account: string): void {
    this.account = account;
    this.#state = undefined;
  }

  /** What the status of one of its users says. */
  conditions: readonly object[] = [];

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The state after the grace period, or after one pass. */
  async settle(passes = 2): Promise<string> {
    const client = { request: async (request) => this.#answer(request) } as KubeClient;
    const context = { client, nowMs: () => this.#nowMs, onError: () => undefined } as unknown as PassContext;
    for (let pass = 0; pass < passes; pass += 1) {
      this.#nowMs += 60_000;
      const metadata = { namespace: 'home', name: 'lake', annotations: this.#annotations };
      const cluster = { metadata, spec: { allowedNamespaces: { from: this.from } } } as unknown as OpenLakeCluster;
      const members = [{ status: { conditions: this.conditions } }] as unknown as Member[];
      this.#state = await checkNamespace({ cluster, namespace: 'team', previous: this.#state, members, isDue: true }, context);
      await recordBindings(cluster, new Map([['team', this.#state]]), client);
    }
    return this.#state?.isClosed === true ? 'closed' : (this.#state?.lack?.reason ?? 'enabled');
  }

  #answer({ path, body }: Parameters<KubeClient['request']>[0]): unknown {
    const allowed = this.binding?.subjects[0]?.name === this.account;
    if (path.endsWith('/selfsubjectaccessreviews')) return { status: this.review ?? (allowed ? BY_BINDING : { allowed }) };
    if (path.endsWith('/selfsubjectreviews')) return { status: { userInfo: { username: `system:serviceaccount:home:${this.account}` } } };
    if (path.endsWith('/openlakeclusters/lake')) {
      this.#annotations = (body as { readonly metadata: { readonly annotations: object } }).metadata.annotations;
      this.writes += 1;
      return {};
    }
    const binding = path.endsWith('/second') ? this.second : this.binding;
    const status = this.failure ?? (binding === undefined ? 404 : undefined);
    if (status !== undefined) throw new ApiError({ status, reason: '', message: '', action: path });
    return binding;
  }
}

const BY_BINDING = {
  allowed: true,
  reason: 'RBAC: allowed by RoleBinding "tenant/team" of ClusterRole "tenant" to ServiceAccount "old/home"',
};

const BY_SECOND = { ...BY_BINDING, reason: BY_BINDING.reason.replace('tenant/', 'second/') };

async function enabledTeam(): Promise<Team> {
  const team = new Team();
  assert.equal(await team.settle(), 'enabled');
  return team;
}

const CHANGES: readonly (readonly [string, Partial<Team>, string])[] = [
  ['nothing changes', {}, 'RoleBindingOutdated'],
  ['the binding gets a label', { binding: bindingFor('old', { labels: { release: '2' } }) }, 'RoleBindingOutdated'],
  ['the binding gets the new account', { binding: bindingFor('new') }, 'enabled'],
  ['the binding gets another account', { binding: bindingFor('other') }, 'closed'],
  ['the binding is recreated', { binding: bindingFor('old', { uid: 'second' }) }, 'closed'],
  ['the binding is deleted', { binding: undefined }, 'closed'],
  ['the operator may not read the binding', { failure: 403 }, 'closed'],
  ['the cluster no longer admits it', { from: 'Same' }, 'closed'],
];

for (const [what, change, expected] of CHANGES)
  test(`after a rename, a namespace is ${expected} if ${what}`, async () => {
    for (const restarts of [false, true]) {
      const team = await enabledTeam();
      team.restartAs('new');
      assert.equal(await team.settle(), 'RoleBindingOutdated');
      Object.assign(team, change);
      if (restarts) team.restartAs('new');
      assert.equal(await team.settle(), expected);
    }
  });

test('a namespace stays closed if an edit is undone, also after a restart', async () => {
  const team = await enabledTeam();
  team.restartAs('new');
  team.binding = bindingFor('other');
  assert.equal(await team.settle(), 'closed');
  team.binding = bindingFor('old');
  team.restartAs('new');
  assert.equal(await team.settle(), 'closed');
});

test('a restart does not extend the grace period of a deleted binding', async () => {
  const team = await enabledTeam();
  team.binding = undefined;
  assert.equal(await team.settle(1), 'NamespaceNotEnabled');
  team.conditions = [{ type: 'Ready', reason: 'NamespaceNotEnabled', lastTransitionTime: new Date(team.nowMs).toISOString() }];
  team.restartAs('old');
  assert.equal(await team.settle(1), 'closed');
});

test('a role that loses the permission closes the namespace, although its binding is unchanged', async () => {
  const team = await enabledTeam();
  team.review = { allowed: false };
  assert.equal(await team.settle(), 'closed');
});

for (const [what, change] of [
  ['was edited before the authorizer noticed', { binding: bindingFor('other'), review: BY_BINDING }],
  ['was not the last to give the permission', { review: { allowed: true, reason: 'RBAC: allowed by ClusterRoleBinding "all"' } }],
] as const)
  test(`a binding keeps no keys if it ${what}`, async () => {
    const team = Object.assign<Team, Partial<Team>>(await enabledTeam(), change);
    assert.equal(await team.settle(), 'enabled');
    team.review = undefined;
    team.restartAs('new');
    assert.equal(await team.settle(), 'closed');
  });

test('failed reads before and after a rename lock nobody out', async () => {
  const team = await enabledTeam();
  team.failure = 403;
  assert.equal(await team.settle(), 'enabled');
  team.restartAs('new');
  team.failure = 500;
  assert.equal(await team.settle(), 'NamespaceNotEnabled');
  team.failure = undefined;
  assert.equal(await team.settle(), 'RoleBindingOutdated');
});

test('of two bindings the recorded one stays, whichever the authorizer names, and decides a rename', async () => {
  const team = await enabledTeam();
  team.second = bindingFor('old', { uid: 'second' });
  for (const change of [{ review: BY_SECOND }, { review: BY_BINDING }, { review: BY_SECOND, failure: 500 }, { failure: undefined }]) {
    Object.assign(team, change);
    assert.deepEqual([await team.settle(1), team.writes], ['enabled', 1]);
  }
  Object.assign(team, { second: undefined, review: undefined });
  team.restartAs('new');
  assert.equal(await team.settle(), 'RoleBindingOutdated');
});

for (const [what, binding] of [
  ['is deleted', undefined],
  ['names another account', bindingFor('other')],
] as const)
  test(`the second binding is recorded once the first ${what}`, async () => {
    const team = await enabledTeam();
    Object.assign(team, { binding, second: bindingFor('old', { uid: 'second' }), review: BY_SECOND });
    assert.equal(await team.settle(), 'enabled');
    team.review = undefined;
    team.restartAs('new');
    assert.equal(await team.settle(), 'RoleBindingOutdated');
  });
