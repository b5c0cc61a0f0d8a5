/** Shows the console a recorded cluster. All other requests still reach the real one. */
import type { Page, Request } from 'playwright-core';
import type { ClusterApi } from '../../node/cluster-api/contract.ts';

export function isCall(request: Request, name: keyof ClusterApi): boolean {
  return request.method() === 'POST' && new URLSearchParams(request.postData() ?? '').get('Action') === name;
}

/** Responds to one action of the cluster API with `output`. A later call takes precedence. */
export async function replay<Name extends keyof ClusterApi>(page: Page, name: Name, output: ClusterApi[Name]['output']): Promise<void> {
  await page.route(
    ({ pathname }) => pathname === '/',
    (route) =>
      isCall(route.request(), name) ? route.fulfill({ json: output, headers: { 'access-control-allow-origin': '*' } }) : route.fallback(),
  );
}
