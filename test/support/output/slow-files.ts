/** A reporter for node:test. It lists the files that took longest. */
import type { TestEvent } from 'node:test/reporters';

const FILES_MAX = 12;
const SECONDS_MIN = 10;

export default async function* slowFiles(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const seconds = new Map<string, number>();
  for await (const { type, data } of events) {
    // Each file is a suite of its name.
    if (type !== 'test:complete' || !data.name.endsWith('.test.js')) continue;
    seconds.set(data.name.replace(/^.*dist\/test\//, ''), data.details.duration_ms / 1000);
  }
  const longest = [...seconds].filter(([, took]) => took >= SECONDS_MIN).sort(([, a], [, b]) => b - a);
  for (const [file, took] of longest.slice(0, FILES_MAX)) yield `${took.toFixed(0).padStart(6)} s  ${file}\n`;
}
