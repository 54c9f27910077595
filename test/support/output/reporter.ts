/**
 * A reporter for node:test. It prints each failure to standard error when it happens. Its output is
 * that of slowFiles(), because the runner warns of a leak if it has three reporters.
 */
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import slowFiles from './slow-files.ts';

/** These only follow from another failure. */
const CONSEQUENCE = /^(subtestsFailed|cancelledByParent)$/;

function printFailure({ type, data }: TestEvent): void {
  // The runner holds `test:fail` back until all earlier files have ended.
  if (type !== 'test:complete' || data.details.error === undefined) return;
  const { error } = data.details;
  if ('failureType' in error && CONSEQUENCE.test(String(error.failureType))) return;
  process.stderr.write(
    `FAILED: ${data.name} (${data.file}:${data.line})\n${inspect(error.cause ?? error)}\n`,
  );
}

async function* printingFailures(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
  for await (const event of events) {
    printFailure(event);
    yield event;
  }
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  yield* slowFiles(printingFailures(events));
}
