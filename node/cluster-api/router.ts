/** Handles cluster API requests. They are forms like those of IAM, with another version, and their responses are JSON. */
import { isAllowed } from '../engine/access.ts';
import { monotonicMs } from '../engine/clock.ts';
import type { ControlRequest, RequestHandler } from '../engine/requests.ts';
import { callerOf, toIamError } from '../iam/calls.ts';
import { IamError, internalError } from '../iam/errors.ts';
import type { Form } from '../iam/parameters.ts';
import { formOf, type Observation } from '../iam/router.ts';
import { BucketUsages } from './bucket-usage.ts';
import { type ClusterService, type Principal, requirePermission } from './caller.ts';
import { CLUSTER_API_VERSION, type ClusterApi, STATUS_ACTION } from './contract.ts';
import { bucketName, permissionsInput, refuseOthers } from './parameters.ts';
import { getPermissions } from './permissions.ts';
import { withVisibleLoad } from './visible-load.ts';

type Operations = { readonly [Name in keyof ClusterApi]: (form: Form, principal: Principal) => Promise<ClusterApi[Name]['output']> };

/** Whether a query API request is for the cluster API. */
export function isClusterQuery(request: ControlRequest): boolean {
  return formOf(request).get('Version') === CLUSTER_API_VERSION;
}

function operationsOf(service: ClusterService): Operations {
  const usages = new BucketUsages(service.primitives);
  return {
    // It reads no store, so the root user gets an answer without a quorum.
    GetClusterStatus: async (form, principal) => {
      refuseOthers(form, []);
      requirePermission(principal, STATUS_ACTION, '*');
      return withVisibleLoad(await service.clusterStatus(), (action) => isAllowed(principal.terms, { action, resource: '*' }));
    },
    ListBucketUsage: (form, { terms }) => {
      refuseOthers(form, ['BucketName']);
      return usages.list(terms, bucketName(form));
    },
    GetPermissions: (form, principal) => {
      refuseOthers(form, ['Permissions', 'PrincipalArn', 'Explain']);
      return getPermissions(permissionsInput(form), principal, service);
    },
  };
}

export function clusterRouter(
  service: ClusterService,
  observe: (observation: Observation, request: ControlRequest) => void,
): RequestHandler {
  const operations = new Map(Object.entries(operationsOf(service)));
  return async (request) => {
    const startMs = monotonicMs();
    const form = formOf(request);
    const action = form.get('Action') ?? '';
    const run = operations.get(action);
    let [status, fault]: [number, unknown] = [200, undefined];
    let result: unknown;
    try {
      const principal = principalOf(request);
      if (run === undefined) throw new IamError('InvalidAction', `Action is "${action}", expected ${[...operations.keys()].join(', ')}.`);
      result = await run(form, principal);
    } catch (error) {
      const known = toIamError(error);
      if (known === undefined) fault = error;
      const refusal = known ?? internalError();
      [status, result] = [refusal.status, { code: refusal.code, message: refusal.message }];
    }
    const operation = run === undefined ? 'NotImplemented' : action;
    const observation = { operation, status, milliseconds: monotonicMs() - startMs };
    observe(fault === undefined ? observation : { ...observation, fault }, request);
    const headers = { 'content-type': 'application/json', 'cache-control': 'no-store', ...(status === 503 ? { 'retry-after': '1' } : {}) };
    return { status, headers, body: JSON.stringify(result), operation };
  };
}

/** Throws for an anonymous request. */
function principalOf(request: ControlRequest): Principal {
  const [caller, { terms }] = [callerOf(request), request];
  if (terms === undefined) throw new Error('The data plane forwarded a cluster API request without its access terms');
  return { caller, terms, isSession: request.session !== undefined };
}
