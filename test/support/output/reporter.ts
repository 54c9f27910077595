/**
 * A reporter for node:test. It reports each failure when it happens. It also prints the progress
 * to standard error, by a timer, so that a file that hangs is named.
 */
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { Progress } from './progress.ts';

const PROGRESS_INTERVAL_MS = 20_000;
/** These only follow from another failure. */
const CONSEQUENCE = /^(subtestsFailed|cancelledByParent)$/;

function failureOf({ type, data }: TestEvent): string | undefined {
  // The runner holds `test:fail` back until all earlier files have ended.
  if (type !== 'test:complete' || data.details.error === undefined) return undefined;
  const { error } = data.details;
  if ('failureType' in error && CONSEQUENCE.test(String(error.failureType))) return undefined;
  return `FAILED: ${data.name} (${data.file}:${data.line})\n${inspect(error.cause ?? error)}\n`;
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  // scripts/run-tests.sh sets both variables.
  const { RINGFS_TEST_LABEL: label = '', RINGFS_TEST_FILES: files } = process.env;
  const progress = new Progress(label, Number(files));
  const print = (): void => void process.stderr.write(progress.line(process.uptime()));
  const timer = files === undefined ? undefined : setInterval(print, PROGRESS_INTERVAL_MS).unref();
  for await (const event of events) {
    progress.note(event);
    const failure = failureOf(event);
    if (failure !== undefined) yield failure;
  }
  clearInterval(timer);
}
