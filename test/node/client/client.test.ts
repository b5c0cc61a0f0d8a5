/** The HTTP request function and the S3 and IAM client, against a server on the loopback interface. */
import assert from 'node:assert/strict';
import { createServer, type RequestListener } from 'node:http';
import { type TestContext, test } from 'node:test';
import { listMembers, sendSigned } from '../../../node/client/aws-client.ts';
import { httpRequest } from '../../../node/client/http-request.ts';
import { listen } from '../listen.ts';

async function serve(context: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${await listen(server)}`;
}

test('a response above the size limit is rejected, one at the limit is returned', async (context) => {
  const url = await serve(context, (_request, response) => void response.end('12345'));
  assert.equal((await httpRequest(url, { maximumBytes: 5 })).body, '12345');
  await assert.rejects(httpRequest(url, { maximumBytes: 4 }), /returned more than 4 bytes/);
});

test('a response that stalls in its body ends by the idle timeout or the signal', async (context) => {
  const url = await serve(context, (_request, response) => void response.write('part'));
  await assert.rejects(httpRequest(url, { idleTimeoutMs: 50 }), /did not respond within 50 ms/);
  await assert.rejects(httpRequest(url, { signal: AbortSignal.timeout(50) }), { name: 'AbortError' });
});

test('a truncated response is an error', async (context) => {
  const url = await serve(context, (_request, response) => void response.write('part', () => response.destroy()));
  await assert.rejects(httpRequest(url), { code: 'ECONNRESET' });
});

for (const [body, code, message] of [
  ['<Error><Code>Denied</Code><Message>a &lt; b</Message><Detail><![CDATA[<c>]]></Detail></Error>', 'Denied', 'Denied: a < b (<c>)'],
  ['<ErrorResponse><Error><Code>Denied</Code><Message>no</Message></Error></ErrorResponse>', 'Denied', 'Denied: no'],
  ['<!DOCTYPE html><p>Forbidden', '403', '403'],
  ['', '403', '403'],
] as const) {
  test(`the error response ${JSON.stringify(body)} is decoded`, async (context) => {
    const origin = await serve(context, (_request, response) => void response.writeHead(403).end(body));
    const signer = { accessKey: 'key', secretKey: 'secret', region: 'us-east-1' };
    await assert.rejects(sendSigned({ method: 'GET', path: '/' }, { origin, signer, nowMs: 0 }), { status: 403, code, message });
  });
}

test('a list follows its markers, and does not count nested members', async () => {
  const first = '<R><Users><member><Name>a</Name><Tags><member/></Tags></member></Users><Marker>m&amp;1</Marker></R>';
  const last = '<R><Users><member><Name>b</Name></member></Users></R>';
  const members = await listMembers(async (_action, parameters) => (parameters?.['Marker'] === 'm&1' ? last : first), 'ListUsers');
  assert.equal(members.map((member) => member.text('Name')).join(), 'a,b');
});
