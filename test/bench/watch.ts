/**
 * Watches three real metadata servers while a client that works ahead makes, renames and removes
 * files. First it takes the time from the answer of each change to its event. Then it kills the
 * leader with SIGKILL, again and again.
 *
 * Prints JSON. Exit status 1 if the events are not exactly the changes, in their order.
 *
 *     node dist/test/bench/watch.js [--seconds 15] [--kills 20]
 *       [--base-port 33200] [--directory DIR]
 */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { Changes } from '../../src/client/files/changes.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import * as op from '../support/namespace/namespace-ops.ts';
import { until } from '../support/processes/test-cluster.ts';
import { BenchServers, percentile } from './bench-servers.ts';

/** The writer pauses after each file. Every tenth pause is long, so that there are bursts too. */
const PAUSE_MS = { short: 5, longMax: 400 };
/** Changes that must pass after a kill, before the next one. */
const CHANGES_BETWEEN_KILLS = 30;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '15' },
    kills: { type: 'string', default: '20' },
    'base-port': { type: 'string', default: '33200' },
    directory: { type: 'string', default: tmpdir() },
  },
});

/** A change or an event, and when it was answered or seen. */
interface Timed {
  readonly what: string;
  readonly atMs: number;
}

const made: Timed[] = [];
const seen: Timed[] = [];

async function write(writer: MetaClient, directory: number, signal: AbortSignal): Promise<void> {
  for (let n = 0; !signal.aborted; n++) {
    // As on a mount. A client answers ahead only what its cache can decide.
    for (const name of [`f${n}`, `g${n}`]) await writer.lookup(directory as Ino, op.bytes(name));
    for (const [what, change] of [
      [`create /w/f${n}`, op.mkfile(directory, `f${n}`)],
      [`rename /w/g${n}`, op.rename(directory, `f${n}`, directory, `g${n}`)],
      ...(n % 2 === 0 ? [] : [[`remove /w/g${n}`, op.unlink(directory, `g${n}`)] as const]),
    ] as const) {
      await writer.commit([change]);
      made.push({ what, atMs: performance.now() });
    }
    await sleep(n % 10 === 0 ? Math.random() * PAUSE_MS.longMax : PAUSE_MS.short);
  }
}

async function watch(changes: Changes, since: string, signal: AbortSignal): Promise<void> {
  try {
    for await (const { type, pathText } of changes.watch('/w', { since, signal })) {
      seen.push({ what: `${type} ${pathText}`, atMs: performance.now() });
    }
  } catch (thrown) {
    if (!signal.aborted) throw thrown;
  }
}

const servers = new BenchServers({
  count: 3,
  basePort: Number(values['base-port']),
  directory: values.directory,
});
const alive = setInterval(() => undefined, 60_000);
const [writing, watching] = [new AbortController(), new AbortController()];
try {
  servers.startAll();
  const writer = servers.client('writer', 30_000, true);
  const changes = new Changes({ meta: servers.client('watcher') });
  const directory = (await writer.commit([op.mkdir(ROOT_INO, 'w')])).results[0]!.ino;
  const watched = watch(changes, await changes.cursor(), watching.signal);
  const written = write(writer, directory, writing.signal);
  const reached = (count: number): Promise<unknown> =>
    Promise.race([watched, until('the events have come', () => seen.length >= count)]);
  await sleep(Number(values.seconds) * 1000);
  const [timed, answeredAhead] = [made.length, writer.stats().changesAhead];
  await reached(timed);
  for (let kill = 0; kill < Number(values.kills); kill++) {
    const victim = await servers.leader(writer);
    await servers.kill(victim);
    await reached(made.length + CHANGES_BETWEEN_KILLS);
    servers.start(victim);
    await sleep(500 + Math.random() * 1_000);
  }
  writing.abort();
  await written;
  await reached(made.length);
  const delays = made.slice(0, timed).map(({ atMs }, i) => Math.round(seen[i]!.atMs - atMs));
  delays.sort((a, b) => a - b);
  const wrong = made.filter(({ what }, i) => what !== seen[i]?.what).length + seen.length - made.length;
  const delayMs = { median: percentile(delays, 0.5), p99: percentile(delays, 0.99), worst: delays.at(-1) };
  const failovers = writer.stats().leaderChanges;
  const result = {
    timed,
    answeredAhead,
    delayMs,
    kills: Number(values.kills),
    failovers,
    changes: made.length,
    wrong,
  };
  process.stdout.write(`${JSON.stringify(result, null, 2)}\n`);
  if (wrong > 0) process.exitCode = 1;
} finally {
  writing.abort();
  watching.abort();
  await servers.close();
  clearInterval(alive);
}
