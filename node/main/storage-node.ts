/**
 * The lifecycle of a storage node: start, join, serve, reload, shut down.
 *
 *     starting -> joining -> serving -> draining -> stopped
 *
 * main.ts drives it. The admin port opens first, so that it can report what the start is waiting for.
 */

import { type ConfigState, type NodeState, NotStartedError } from '../admin/node-state.ts';
import { amongMembers } from '../admin/sets.ts';
import { describeProblem } from '../config/check.ts';
import { configHash } from '../config/hash.ts';
import { layoutOf } from '../config/layout-record.ts';
import { recommendedMemoryBytes } from '../config/memory.ts';
import type { NodeFiles } from '../config/node-files.ts';
import { compareConfigs, loweredIncarnations, takeLiveKeys, writesOff } from '../config/reload.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { Notice } from '../engine/addon.ts';
import { later, monotonicMs, wallMs, within } from '../engine/clock.ts';
import { type Engine, startEngine } from '../engine/engine.ts';
import { engineConfig, liveConfig } from '../engine/engine-config.ts';
import type { IamAdmin } from '../iam/admin-routes.ts';
import type { IamService } from '../iam/calls.ts';
import { unrestrictedRoles } from '../identity/unrestricted-roles.ts';
import { whyNotSuccessor } from '../layout/succession.ts';
import { ControlCounters } from '../metrics/control-counters.ts';
import { Overview } from '../overview/overview.ts';
import { messageOf } from '../text/message-of.ts';
import { controlRouter } from './control-router.ts';
import { applyWhenSafe } from './hosts/host-replacement.ts';
import { endForLayout, type HostedNode, NO_WISHES } from './hosts/layout-follower.ts';
import { maintainIdentities } from './identity-maintenance.ts';
import { letClientsLeave } from './listeners/let-clients-leave.ts';
import { NodePorts } from './listeners/node-ports.ts';
import { restartDelayMs } from './lost-core.ts';
import type { NodeOptions } from './node-options.ts';
import { nodeTables } from './node-tables.ts';
import { prepareRdma } from './prepare-rdma.ts';
import { StorageNetwork } from './storage-network/storage-network.ts';
import { StoredLayout } from './stored-layout.ts';
import { type GoodFiles, validateFiles } from './validate-files.ts';
import { type Certificates, certificateSamples, changedCertificates, warnOfExpired } from './watchers/certificates.ts';
import { type DeviceWatch, watchDevices } from './watchers/device-watch.ts';
import { watchStatus } from './watchers/status-watch.ts';

/** Time for the drives to flush after the last request. */
const STOP_TIMEOUT_MS = 10_000;
/** A drive that hangs must not hold up the shutdown. */
const LAYOUT_TIMEOUT_MS = 3_000;

const waitingFor = {
  starting: 'starting: opening drives',
  joining: 'joining',
  serving: '',
  draining: 'draining: finishing requests before shutdown',
  stopped: 'stopped',
} as const;

export class StorageNode {
  readonly #options: NodeOptions;
  readonly #startMs = monotonicMs();
  readonly #counters = new ControlCounters();
  readonly #layout: StoredLayout;
  readonly #overview: Overview;
  readonly #ports: NodePorts;
  readonly #network: StorageNetwork;
  /** The applied configuration: what the process started with, and what was changed live since. */
  #config: NodeConfig;
  /** Its source files; undefined while the last valid ones of an earlier run are in use. */
  #files: NodeFiles | undefined;
  /** The last valid files, with their certificates. */
  #good: GoodFiles;
  #latestFiles: NodeFiles | undefined;
  #opensDrives = false;
  #configState: ConfigState;
  #phase: keyof typeof waitingFor = 'starting';
  /** Why this machine no longer holds its member; empty while it does. */
  #replaced = '';
  #engine: Engine | undefined;
  #nicUses: string | undefined;
  #iam: IamService | undefined;
  #stopping: Promise<void> | undefined;
  /** Resolves when the last configuration was saved, or saving failed. */
  #kept: Promise<void> = Promise.resolve();
  #watch: Disposable | undefined;
  #devices: DeviceWatch | undefined;
  /** Ends the time in which an unready node still takes connections. */
  readonly #hurry = Promise.withResolvers<void>();

  constructor(options: NodeOptions) {
    this.#options = options;
    const { config, files, refusal, later: laterKeys } = options.first;
    this.#config = config;
    this.#layout = new StoredLayout({ config: () => this.#config, isWanted: () => !this.#isEnding(), log: options.log });
    this.#network = new StorageNetwork(() => this.#config, options.log);
    this.#good = options.first;
    this.#files = refusal === '' ? files : undefined;
    this.#configState = { hash: laterKeys?.ownHash ?? configHash(config), restartKeys: [], refusal, later: laterKeys };
    this.#overview = new Overview(this.#state(), () => this.#iam?.identities);
    this.#ports = new NodePorts(this.#state(), { ...options, iam: this.#iamAdmin(), overview: this.#overview });
  }

  /** From nothing to serving. Rejects with the reason when that is impossible; waits for peers as long as it takes. */
  async start(): Promise<void> {
    await this.#start().catch((error: unknown) => {
      if (this.#replaced === '') throw error;
    });
    if (this.#replaced !== '') this.#retire(this.#replaced);
  }

  async #start(): Promise<void> {
    const { log, first, hosts } = this.#options;
    warnOfExpired(first, { log, nowMs: wallMs() });
    const listenS3Also = await this.#ports.open();
    await this.#layout.awaitDefiniteConfig();
    const opening = (await hosts?.settle(this.#hosted())) ?? this.#config;
    this.#opensDrives = true;
    if (this.#isEnding()) return;
    const config = this.#config;
    const [certificates, configState] = [this.#good, this.#configState];
    this.#devices = watchDevices(config, log);
    const { uses, ...rdma } = prepareRdma(config, log);
    this.#nicUses = uses;
    this.#engine = await startEngine({
      config: engineConfig(
        { ...config, ...opening },
        {
          peerTls: certificates.peerTls.tls,
          s3Tls: certificates.s3Tls.tls,
          listenS3Also,
          ...rdma,
          recommendedMemoryBytes: recommendedMemoryBytes(config.drives),
        },
      ),
      tables: nodeTables(config),
      handlers: (primitives) => {
        const { handlers, iam } = controlRouter(
          {
            primitives,
            cluster: config.cluster,
            credentials: () => this.#config.credentials,
            kms: () => this.#config.encryption?.kms,
            logNamespace: () => this.#config.log.access_log_namespace,
            network: () => ({ ...this.#config, storageAddresses: this.#network.addresses() }),
            remotes: () => this.#config.remotes ?? [],
            clusterStatus: () => this.#overview.clusterStatus(),
            log,
          },
          (outcome, request) => {
            this.#counters.count(outcome);
            if (outcome.fault !== undefined)
              log.error(messageOf(outcome.fault), { operation: outcome.operation, request: request.requestId });
          },
        );
        this.#iam = iam;
        return handlers;
      },
      onNotice: (notice) => this.#onNotice(notice),
      onFault: (request, error) => log.error(messageOf(error), { request }),
    });
    if (this.#isEnding()) return;
    try {
      // What changed while the drives were opened.
      if (this.#config !== config) this.#reloadEngine(this.#config, this.#good);
      if (this.#files !== undefined) this.#keep(this.#files);
    } catch (error) {
      [this.#config, this.#good, this.#configState] = [config, certificates, configState];
      this.refuse(messageOf(error));
    }
    const [engine, network, shares] = [this.#engine, this.#network, this.#ports.shares];
    this.#watch = await watchStatus(engine, this.#config, { log, network, shares, overview: this.#overview });
    await this.#layout.awaitAgreement(this.#engine);
    if (this.#isEnding()) return;
    this.#phase = 'joining';
    log.info('joining the cluster', { cluster: config.cluster.name, bootstrap: opening.cluster.bootstrap });
    const watching = hosts?.watchOthers(this.#hosted());
    await this.#engine.join().finally(() => watching?.[Symbol.dispose]());
    // The first clients already learn the storage addresses of the peers.
    if (!this.#isEnding()) await network.update(engine, (await engine.status()).peers);
    if (this.#isEnding()) return;
    this.#layout.keepCurrent(this.#engine);
    this.#engine.open();
    this.#phase = 'serving';
    log.info('ready', { s3: config.listen.s3, admin: config.listen.admin });
    hosts?.watchRedundancy(() => this.#config);
    if (this.#iam !== undefined) maintainIdentities(this.#iam, () => this.#phase === 'serving', log);
  }

  /** Handles an unsolicited message of the data plane. */
  #onNotice({ kind, message }: Notice): void {
    const { log, onFatal, onRestartNeeded } = this.#options;
    if (kind === 'Log') return log.info(message);
    if (kind === 'Replaced') return this.#retire(message);
    log.error(message);
    if (kind === 'Fatal') return onFatal(message);
    const waitMs = restartDelayMs(monotonicMs() - this.#startMs);
    if (waitMs > 0) log.warn('the other cores continue to serve; the node restarts later', { seconds: Math.ceil(waitMs / 1000) });
    later(waitMs, onRestartNeeded);
  }

  /** Closes the S3 port and the drives. The process stays, so that its admin API reports the reason and nothing restarts it. */
  #retire(reason: string): void {
    const { log } = this.#options;
    if (this.#replaced === '')
      log.error('this machine was replaced and serves nothing: stop it, and keep its drives until all sets are Healthy', { reason });
    const engine = this.#engine;
    [this.#replaced, this.#phase, this.#engine] = [reason, 'stopped', undefined];
    this.#watch?.[Symbol.dispose]();
    void engine?.stop().catch((error: unknown) => log.error(messageOf(error)));
  }

  #hosted(): HostedNode {
    return {
      config: () => this.#config,
      file: () => ({ text: this.#good.files.text, wishes: this.#good.wishes ?? NO_WISHES }),
      isWanted: () => !this.#isEnding(),
      setLayout: (next) => {
        const needsRestart = this.#opensDrives && compareConfigs(this.#config, next).restart.length > 0;
        if (needsRestart) return endForLayout(next, this.#options);
        this.#reloadEngine(next, this.#good);
        this.#config = next;
        this.#layout.refresh();
      },
    };
  }

  /** Applies the live changes in new files atomically. If they are invalid, the node keeps its configuration and reports why. */
  reload(files: NodeFiles): void {
    try {
      this.#latestFiles = files;
      const validation = validateFiles(files, this.#options.hosts?.record);
      if (validation.kind === 'invalid') return this.refuse(validation.problems.map(describeProblem).join('; '));
      if (validation.wishes === undefined || this.#options.hosts?.record === undefined) return this.#apply(validation);
      applyWhenSafe(validation.config, validation.wishes, {
        current: () => this.#config,
        isWanted: () => this.#latestFiles === files && !this.#isEnding(),
        apply: () => this.#apply(validation),
        refuse: (reason) => (reason === this.#configState.refusal ? undefined : this.refuse(reason)),
        retry: () => this.reload(files),
      });
    } catch (error) {
      this.refuse(messageOf(error));
    }
  }

  /** Reports why the latest files were rejected. */
  refuse(reason: string): void {
    this.#configState = { ...this.#configState, refusal: reason };
    this.#options.log.error('the changed configuration was rejected', { reason });
  }

  /** Throws without changing anything if the files cannot be applied. */
  #apply(good: GoodFiles): void {
    const { files, config: next, later: laterKeys } = good;
    const { log } = this.#options;
    // A provisional configuration has started nothing, so every key may change.
    const current = this.#config.layout.provisional === true ? next : this.#config;
    const decision = compareConfigs(current, next);
    if (decision.refused.length > 0) throw new Error(`these keys are immutable: ${decision.refused.join(', ')}`);
    const lowered = loweredIncarnations(current, next);
    if (lowered.length > 0) throw new Error(lowered.map(describeProblem).join('; '));
    const misfit = whyNotSuccessor(layoutOf(current), layoutOf(next));
    if (misfit !== undefined && this.#phase !== 'starting') throw new Error(misfit);
    const live = [...new Set([...decision.live, ...changedCertificates(this.#good, good)])];
    const config = takeLiveKeys(current, next, decision.live);
    if (live.length > 0) this.#reloadEngine(config, good);
    this.#config = config;
    this.#good = good;
    this.#ports.update();
    warnOfExpired(good, { log, nowMs: wallMs() });
    const hash = laterKeys?.ownHash ?? configHash(next);
    this.#configState = { hash, restartKeys: decision.restart, refusal: '', later: laterKeys };
    log.setLevel(next.log.level);
    log.info('configuration changed', { live: live.join(' '), restart: decision.restart.join(' ') });
    this.#files = files;
    if (this.#engine !== undefined) this.#keep(files);
    // Its drives may have been replaced in between, which they check only when they are opened.
    const isReincarnated = (next.node.incarnation ?? 0) !== (current.node.incarnation ?? 0);
    if (isReincarnated || writesOff(current, next)) this.#options.onRestartNeeded();
    else this.#layout.refresh();
  }

  /** Saves files sequentially, in the background. A failure does not stop the node. */
  #keep(files: NodeFiles): void {
    const event = 'this configuration cannot be saved: if its files are invalid at the next start, this node will not start';
    this.#kept = this.#kept
      .then(() => this.#options.keep(files))
      .catch((error: unknown) => this.#options.log.warn(event, { reason: messageOf(error) }));
  }

  /** Atomic. A data plane that is still starting is updated once it runs. */
  #reloadEngine(config: NodeConfig, { peerTls, s3Tls }: Certificates): void {
    if (this.#engine === undefined) return;
    this.#engine.reload(nodeTables(config), liveConfig(config, { s3Tls: s3Tls.tls, peerTls: peerTls.tls }));
  }

  /**
   * Reports not ready, waits for clients to move (unless `hurry`), finishes requests and closes the drives. Every step has a timeout; no
   * acknowledged write is lost if one expires.
   */
  stop(options: { readonly hurry: boolean }): Promise<void> {
    if (options.hurry) this.#hurry.resolve();
    this.#stopping ??= this.#end();
    return this.#stopping;
  }

  async #end(): Promise<void> {
    const { log } = this.#options;
    const wasServing = this.#phase === 'serving';
    this.#phase = 'draining';
    this.#watch?.[Symbol.dispose]();
    const engine = this.#engine;
    if (engine !== undefined) {
      log.info('draining');
      const layoutStored = within(LAYOUT_TIMEOUT_MS, this.#layout.flush());
      if (wasServing) await letClientsLeave(engine, { limits: this.#config.limits, hurry: this.#hurry.promise, log });
      await layoutStored;
      const stopped = await within(
        STOP_TIMEOUT_MS,
        engine.stop().catch((error: unknown) => log.error(messageOf(error))),
      );
      if (stopped === 'timeout') log.warn('the drives did not close in time');
    }
    await within(STOP_TIMEOUT_MS, this.#kept);
    this.#phase = 'stopped';
    this.#devices?.[Symbol.dispose]();
    await this.#ports.close();
    log.info('stopped');
  }

  #isEnding(): boolean {
    return this.#stopping !== undefined || this.#replaced !== '';
  }

  #reason(): string {
    if (this.#replaced !== '') return `replaced: ${this.#replaced}`;
    if (this.#phase === 'starting' && this.#layout.waiting !== '') return `starting: ${this.#layout.waiting}`;
    const others = this.#options.hosts?.waiting ?? '';
    if (this.#phase === 'starting' && others !== '') return `starting: waiting for hosts: ${others}`;
    if (this.#phase === 'joining') return ['joining: ', this.#engine?.joinStatus() ?? '', others && `; ${others}`].join('');
    return waitingFor[this.#phase];
  }

  #unavailable(): string {
    return this.#replaced === '' ? waitingFor[this.#phase] : this.#reason();
  }

  #iamAdmin(): IamAdmin {
    return {
      service: () => (this.#phase === 'serving' ? this.#iam : undefined),
      observe: (request, fault) => {
        this.#engine?.logAdminRequest(request);
        if (fault !== undefined) this.#options.log.error(messageOf(fault), { operation: request.operation, request: request.requestId });
      },
    };
  }

  #state(): NodeState {
    const started = (): Engine => {
      if (this.#engine === undefined) throw new NotStartedError(this.#unavailable());
      return this.#engine;
    };
    return {
      version: this.#options.version,
      config: () => this.#config,
      configState: () => this.#configState,
      s3Tls: () => this.#good.s3Tls.tls,
      readiness: () => ({ ready: this.#phase === 'serving', reason: this.#reason() }),
      isBootstrapped: () => this.#phase === 'serving' || this.#phase === 'draining',
      uptimeSeconds: () => (monotonicMs() - this.#startMs) / 1000,
      status: async () => amongMembers(await started().status(), this.#config),
      network: () => this.#network.view(),
      nicUses: () => this.#nicUses,
      unrestrictedRoles: () => (this.#iam === undefined ? [] : unrestrictedRoles(this.#iam.identities.cached)),
      newRdmaDevices: () => this.#devices?.found(),
      peerDrives: () => this.#overview.peerDrives(),
      clusterLoad: async () => (await this.#overview.clusterStatus()).load,
      recentTransfers: (status) => this.#overview.recentTransfers(status),
      primitives: () => this.#engine?.primitives,
      memory: () => this.#engine?.memory(),
      usage: async () => await started().primitives.usage(),
      listVersions: async (query) => await started().primitives.listVersions(query),
      samples: () => [
        ...this.#counters.samples(),
        ...this.#overview.loadSamples(),
        ...certificateSamples(this.#good),
        { metric: 'replaced', labels: {}, value: this.#replaced === '' ? 0 : 1 },
        { metric: 'configRefused', labels: {}, value: this.#configState.refusal === '' ? 0 : 1 },
      ],
      acceptRollbacks: () => started().acceptRollbacks(),
      drain: () => this.#options.onDrain(),
      surveys: () => this.#layout.surveys,
      host: () => this.#options.hosts?.view(this.#config, this.#good.wishes),
    };
  }
}
