/** A check without a browser, for the tests of the image and the package. */
import assert from 'node:assert/strict';

/** Fails unless the console's page and its script are served at `url`. */
export async function assertConsoleServed(url: string): Promise<void> {
  const page = await (await fetch(url)).text();
  const [, path] = /<script type="module" src="([^"]+)"/.exec(page) ?? [];
  assert.ok(path !== undefined, `${url} returned: ${page}`);
  assert.ok((await (await fetch(new URL(path, url))).text()).includes('Secret key'), `${path} is not the console's script`);
}
