/** A reporter for Node's test runner that prints each skipped test in the form that execute.ts counts. */
import type { TestEvent } from 'node:test/reporters';

// oxlint-disable-next-line import/no-default-export -- Node loads a reporter by its default export.
export default async function* reportSkips(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const event of events) {
    if (event.type !== 'test:pass' && event.type !== 'test:fail') continue;
    const { name, skip, todo } = event.data;
    const reason = skip || todo;
    if (reason) yield `SKIPPED: ${reason === true ? 'no reason given' : reason} (${name})\n`;
  }
}
