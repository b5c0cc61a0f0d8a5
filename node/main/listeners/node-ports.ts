/** The ports that the control plane serves: the admin API and the console. They open first, so that they can report what a start waits for. */
import type { Server } from 'node:net';
import type { FastifyInstance } from 'fastify';
import type { NodeState } from '../../admin/node-state.ts';
import { createAdminServer } from '../../admin/server.ts';
import { splitEndpoint } from '../../config/check.ts';
import { Refusal } from '../../console/refusal.ts';
import { GeneratorService } from '../../generator/service.ts';
import { addIamRoutes, type IamAdmin } from '../../iam/admin-routes.ts';
import { findNamed, type Provider } from '../../identity/identities.ts';
import type { Overview } from '../../overview/overview.ts';
import { ShareService } from '../../shares/service.ts';
import { messageOf } from '../../text/message-of.ts';
import type { Log } from '../log.ts';
import { ConsoleListener } from './console-listener.ts';
import { openLoopback } from './loopback.ts';
import { checkPortIsFree } from './ports.ts';

type Options = { readonly iam: IamAdmin; readonly overview: Overview; readonly loopback: boolean; readonly log: Log };

export class NodePorts {
  readonly shares: ShareService;
  readonly #state: NodeState;
  readonly #options: Options;
  readonly #console: ConsoleListener;
  readonly #generator: GeneratorService;
  #admin: FastifyInstance | undefined;
  #adminLoopback: Server | undefined;

  constructor(state: NodeState, options: Options) {
    this.#state = state;
    this.#options = options;
    this.shares = new ShareService(state, options.log);
    this.#generator = new GeneratorService(state, options.log);
    this.#console = new ConsoleListener({ ...state, provider: (issuer) => this.#provider(issuer) }, options);
  }

  /** Rejects if the admin port or a port of the data plane is in use. Resolves to the loopback endpoint for S3, if there is one. */
  async open(): Promise<string | undefined> {
    const { iam, overview, log } = this.#options;
    const { listen } = this.#state.config();
    this.#admin = await createAdminServer(this.#state, (server) => addIamRoutes(server, iam));
    overview.addRoute(this.#admin);
    await this.#generator.addRoutes(this.#admin);
    await this.shares.addRoute(this.#admin);
    const admin = splitEndpoint(listen.admin);
    await this.#admin.listen({ host: admin?.address ?? '', port: admin?.port ?? 0 }).catch((error: unknown) => {
      throw new Error(`Cannot serve the admin API on ${listen.admin}: ${messageOf(error)}`);
    });
    await checkPortIsFree('S3', listen.s3);
    await checkPortIsFree('peers', listen.peer);
    const loopback = this.#options.loopback ? await openLoopback(listen, { admin: this.#admin.server, log }) : undefined;
    this.#adminLoopback = loopback?.admin;
    this.#console.start();
    return loopback?.s3;
  }

  /** Applies a changed configuration. */
  update(): void {
    this.#console.update();
  }

  async close(): Promise<void> {
    this.#console.close();
    this.#options.overview.close();
    this.shares.close();
    this.#adminLoopback?.close();
    await this.#generator.close();
    await this.#admin?.close();
  }

  async #provider(issuer: string): Promise<Provider | undefined> {
    const service = this.#options.iam.service();
    if (service === undefined) throw new Refusal(503, `This node is not ready: ${this.#state.readiness().reason}`);
    return findNamed((await service.identities.read()).providers, issuer.slice('https://'.length));
  }
}
