/**
 * The steps of TLS between nodes. Whatever the resource asks for, and in whatever order nodes read their configuration, any two nodes can
 * always link. In the end all have what the resource asks for.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { validatePeerCertificates } from '../../../../node/tls/peer-certificates.ts';
import type { ClusterStatus } from '../../../../operator/api/status.ts';
import type { PeerTlsSpec } from '../../../../operator/api/tls.ts';
import { hashOf } from '../../../../operator/desired/hash.ts';
import type { PeerTlsSettings } from '../../../../operator/desired/peer-tls.ts';
import { yes } from '../../../../operator/plan/conditions.ts';
import type { ObservedMember } from '../../../../operator/plan/health/members.ts';
import { sumOfHashes } from '../../../../operator/plan/health/newest-config.ts';
import { checkLinks } from '../../../../operator/plan/peer-tls/links.ts';
import { type PeerTlsPlan, planPeerTls } from '../../../../operator/plan/peer-tls/settings.ts';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { samplePod } from '../../sample-snapshot.ts';

const folder = scratchFolder('openlake-steps-');

type Material = Omit<PeerTlsSettings, 'mode'>;
const [first, second, third] = ['first', 'second', 'third'].map((name) => new CertificateAuthority(folder, name)) as [
  CertificateAuthority,
  CertificateAuthority,
  CertificateAuthority,
];
const issue = (ca: CertificateAuthority, names: readonly string[], trusted = ca.pem): Material => ({
  ...ca.issue({ names: names.map((name) => `DNS:${name}`).join(',') }),
  ca: trusted,
  name: names[0] ?? '',
});
/** Certificates: renewed ones, by other CAs, by several at once, for other names. */
const materials: readonly Material[] = [
  issue(first, ['a.example']),
  issue(first, ['a.example', 'b.example']),
  issue(second, ['a.example', 'b.example']),
  issue(second, ['b.example', 'a.example']),
  issue(third, ['b.example', 'a.example'], third.pem + first.pem),
  issue(first, ['b.example', 'a.example'], second.pem + first.pem),
];

const NODES = 4;
const CALM_MS = 30_000;

/** Nodes that read their configuration when the test lets them, and passes that plan their settings. */
class World {
  nowMs = Date.UTC(2026, 0, 1);
  mode: PeerTlsSpec['mode'] = 'Disabled';
  material: Material | undefined = materials[0];
  applied: PeerTlsSettings | undefined;
  /** The files of each node, which it reads within a second. */
  readonly files: (PeerTlsSettings | undefined)[] = Array.from({ length: NODES }, () => undefined);
  /** What each node uses. A node that is down reads the newest files when it starts. */
  readonly used: (PeerTlsSettings | undefined)[] = Array.from({ length: NODES }, () => undefined);
  readonly down: boolean[] = Array.from({ length: NODES }, () => false);
  /** Nodes that run, but whose answers do not arrive. */
  readonly silent: boolean[] = Array.from({ length: NODES }, () => false);
  readonly history: string[] = [];
  isNew = false;
  #status: ClusterStatus = { observedGeneration: 1, config: { hash: sumOfHashes(this.#hashes(undefined)), bytes: 0 } };
  #conditions: { readonly condition: boolean; readonly sinceMs: number }[] = [0, 1].map(() => ({ condition: false, sinceMs: 0 }));

  pass(crash = false): PeerTlsPlan {
    const members = this.#members();
    const certificates =
      this.mode === 'Disabled'
        ? ({ kind: 'off', finding: yes('CertificatesNotAsked') } as const)
        : this.material === undefined || !this.isUsable(this.material)
          ? ({ kind: 'wrong', finding: yes('CertificateInvalid') } as const)
          : ({ kind: 'known', finding: yes('CertificatesFound'), parts: this.material, name: this.material.name } as const);
    const appliedHashes = new Map(this.#hashes(this.applied).map((hash, index) => [`node-${index}`, hash]));
    const { nowMs, mode, applied, isNew } = this;
    const plan = planPeerTls({ nowMs, mode, certificates, applied, appliedHashes, isNew, members, status: this.#status });
    if (plan.changed) this.history.push(describe(plan.settings));
    this.applied = plan.settings;
    if (crash) return plan;
    const hashes = this.#hashes(this.applied);
    const isInUse = members.every(({ answer }, index) => answer?.config === undefined || answer.config.hash === hashes[index]);
    const observed = [isInUse, checkLinks(members, plan.settings).status === true];
    this.#conditions = observed.map((condition, index) => {
      const before = this.#conditions[index];
      return before?.condition === condition ? before : { condition, sinceMs: nowMs };
    });
    this.#status = {
      observedGeneration: 1,
      config: { hash: sumOfHashes(hashes), bytes: 0 },
      conditions: ['ConfigApplied', 'PeersEncrypted'].map((type, index) => ({
        type,
        status: this.#conditions[index]?.condition === true ? 'True' : 'False',
        reason: '',
        message: '',
        lastTransitionTime: new Date(this.#conditions[index]?.sinceMs ?? 0).toISOString(),
      })),
    };
    return plan;
  }

  /** What planCertificates checks. */
  isUsable(material: Material): boolean {
    const { applied } = this;
    return applied === undefined || believes({ ...applied, ca: material.ca }, { ...material, mode: 'accept' });
  }

  /** Writes the files of a node, as its kubelet does. */
  write(node: number): void {
    this.files[node] = this.applied;
  }

  take(node: number): void {
    this.used[node] = this.files[node];
  }

  wait(): void {
    this.nowMs += CALM_MS;
    for (let node = 0; node < NODES; node += 1) this.take(node);
  }

  toggle(node: number): void {
    this.down[node] = this.down[node] !== true;
    this.write(node);
    this.take(node);
  }

  #hashes(settings: PeerTlsSettings | undefined): string[] {
    return Array.from({ length: NODES }, (_, node) => hashOf([node, settings]));
  }

  #members(): ObservedMember[] {
    return this.used.map((settings, id) => {
      const nodeName = `node-${id}`;
      const member = { id, pool: 'p0', nodeName, address: `10.0.0.${id + 1}`, zone: '' };
      const isDown = this.down[id] === true;
      const peers = this.used.flatMap((theirs, nodeId) =>
        nodeId === id ? [] : [{ nodeId, connected: this.down[nodeId] !== true, encrypted: settings !== undefined && theirs !== undefined }],
      );
      const hash = this.#hashes(settings)[id] ?? '';
      const answer = {
        info: undefined,
        config: { hash, epoch: 1, restartKeys: [], refusal: '' },
        view: { nodeId: id, atMs: this.nowMs, sets: [], peers },
        error: undefined,
      };
      return {
        member,
        pod: samplePod(nodeName, { running: !isDown }),
        node: undefined,
        answer: isDown || this.silent[id] === true ? undefined : answer,
        drives: 0,
        serving: 0,
        healing: [],
      };
    });
  }
}

function describe(settings: PeerTlsSettings | undefined): string {
  if (settings === undefined) return 'off';
  const leaf = materials.findIndex((material) => material.certificate === settings.certificate);
  const trusted = [first, second, third].flatMap((ca, index) => (settings.ca.includes(ca.pem.trim()) ? [index + 1] : []));
  return `${settings.mode}, certificate ${leaf}, for ${settings.name}, by ${trusted.join(' or ')}`;
}

const results = new Map<string, boolean>();

/** Whether a node accepts the certificate of another one. */
function believes(self: PeerTlsSettings, their: PeerTlsSettings): boolean {
  const pair = `${describe(self)} believes ${describe(their)}`;
  const options = { names: [{ kind: 'name', name: self.name }], titles: { certificate: '', key: '', ca: '' } } as const;
  const result = results.get(pair) ?? validatePeerCertificates({ ...their, ca: self.ca }, options).length === 0;
  results.set(pair, result);
  return result;
}

/** Whether two nodes can link, over TLS if both have it. */
function goTogether(one: PeerTlsSettings | undefined, two: PeerTlsSettings | undefined): boolean {
  if (one === undefined || two === undefined) return one?.mode !== 'require' && two?.mode !== 'require';
  return believes(one, two) && believes(two, one);
}

function assertTogether(world: World): void {
  const running = new Set(world.used.filter((_, node) => world.down[node] !== true));
  for (const one of running) {
    for (const two of running)
      assert.ok(goTogether(one, two), `"${describe(one)}" beside "${describe(two)}" after ${world.history.join('; ')}`);
  }
}

/** Lets all nodes read their configuration, and repeats passes until nothing changes. */
function settle(world: World): void {
  for (let turn = 0; turn < 40; turn += 1) {
    const plan = world.pass();
    for (let node = 0; node < NODES; node += 1) {
      world.write(node);
      world.take(node);
      assertTogether(world);
    }
    world.wait();
    if (!plan.changed && plan.progress === undefined) return;
  }
  assert.fail(`it never settled: ${world.history.join('; ')}`);
}

test('a new cluster requires TLS from its first start, a running one in steps', () => {
  const fresh = new World();
  fresh.isNew = true;
  fresh.mode = 'Require';
  fresh.pass();
  assert.deepEqual(fresh.history, ['require, certificate 0, for a.example, by 1']);
  const running = new World();
  running.mode = 'Require';
  settle(running);
  running.mode = 'Disabled';
  settle(running);
  assert.deepEqual(
    running.history.map((step) => step.split(',')[0]),
    ['accept', 'require', 'accept', 'off'],
  );
});

test('a renewed certificate is presented at once, even while a node is down', () => {
  const world = new World();
  world.mode = 'Require';
  settle(world);
  world.toggle(2);
  world.material = materials[1];
  assert.equal(world.pass().changed, true);
  assert.equal(world.applied?.certificate, materials[1]?.certificate);
  assert.equal(world.pass().progress, undefined);
});

test('another CA is trusted first, then used, then the old one is removed', () => {
  const world = new World();
  world.mode = 'Require';
  settle(world);
  world.material = materials[3];
  settle(world);
  assert.deepEqual(world.history.slice(2), [
    'require, certificate 0, for a.example, by 1 or 2',
    'require, certificate 3, for a.example, by 1 or 2',
    'require, certificate 3, for b.example, by 1 or 2',
    'require, certificate 3, for b.example, by 2',
  ]);
});

test('each step says what it waits for', () => {
  const world = new World();
  world.mode = 'Require';
  assert.equal(world.pass().progress, 'configuring nodes to accept TLS');
  for (const node of [0, 1, 2]) {
    world.write(node);
    world.take(node);
  }
  const lead = 'waiting to require TLS until all links are encrypted: ';
  assert.equal(world.pass().progress, `${lead}the latest configuration is not confirmed on member 3 (node-3)`);
  world.toggle(3);
  assert.equal(world.pass().progress, `${lead}no link status from member 3 (node-3)`);
  world.toggle(3);
  assert.equal(world.pass().progress, `${lead}allowing 30 s for earlier connections to close`);
  world.wait();
  assert.equal(world.pass().progress, 'all links are encrypted: configuring nodes to require TLS');
  world.mode = 'Disabled';
  assert.match(world.pass().progress ?? '', /^configuring nodes to accept links without TLS/);
  const back = 'waiting to disable TLS until all nodes accept links without it: ';
  assert.equal(
    world.pass().progress,
    `${back}allowing 30 s for earlier connections to close`,
    'a node may have read in between that TLS is required',
  );
});

test('a certificate that cannot be used changes nothing, and is used when it is repaired', () => {
  const world = new World();
  world.mode = 'Require';
  settle(world);
  world.material = undefined;
  assert.deepEqual(world.pass(), { settings: world.applied, progress: undefined, changed: false });
  world.material = materials[2];
  settle(world);
  assert.equal(describe(world.applied), 'require, certificate 2, for a.example, by 2');
  const plain = new World();
  plain.mode = 'Require';
  plain.material = undefined;
  assert.deepEqual(plain.pass(), { settings: undefined, progress: undefined, changed: false });
});

const action = fc.oneof(
  fc.record({ kind: fc.constant('ask' as const), mode: fc.constantFrom('Disabled', 'Accept', 'Require') }),
  fc.record({ kind: fc.constant('certify' as const), material: fc.constantFrom(undefined, ...materials) }),
  fc.record({ kind: fc.constant('pass' as const) }),
  fc.record({ kind: fc.constant('pass' as const) }),
  // The operator is killed after it wrote the configuration, and before it wrote the status.
  fc.record({ kind: fc.constant('crash' as const) }),
  fc.record({ kind: fc.constant('write' as const), node: fc.nat(NODES - 1) }),
  fc.record({ kind: fc.constant('take' as const), node: fc.nat(NODES - 1) }),
  fc.record({ kind: fc.constant('toggle' as const), node: fc.nat(NODES - 1) }),
  fc.record({ kind: fc.constant('hush' as const), node: fc.nat(NODES - 1) }),
  fc.record({ kind: fc.constant('wait' as const) }),
  // Several events at once, which single steps would rarely produce.
  fc.record({ kind: fc.constant('settle' as const) }),
);

test('with any changes of the spec and any lagging nodes, every two nodes can link, and all converge to the spec', async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60, size: 'max' }), (actions) => {
      const world = new World();
      for (const step of actions) {
        if (step.kind === 'ask') world.mode = step.mode;
        else if (step.kind === 'certify') world.material = step.material;
        else if (step.kind === 'pass') world.pass();
        else if (step.kind === 'crash') world.pass(true);
        else if (step.kind === 'write') world.write(step.node);
        else if (step.kind === 'take') world.take(step.node);
        else if (step.kind === 'toggle') world.toggle(step.node);
        else if (step.kind === 'hush') world.silent[step.node] = world.silent[step.node] !== true;
        else if (step.kind === 'wait') world.wait();
        else if (world.silent.every((silent) => !silent) && world.down.every((down) => !down)) settle(world);
        assertTogether(world);
      }
      if (world.material === undefined || !world.isUsable(world.material)) world.material = materials[2];
      world.silent.fill(false);
      for (let node = 0; node < NODES; node += 1) if (world.down[node] === true) world.toggle(node);
      settle(world);
      const expected = world.mode === 'Disabled' ? undefined : { ...world.material, mode: world.mode.toLowerCase() };
      if (expected === undefined) assert.equal(world.applied, undefined);
      else assert.equal(describe(world.applied), describe(expected as PeerTlsSettings));
    }),
    { numRuns: 300 },
  );
});
