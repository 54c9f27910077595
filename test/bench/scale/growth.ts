import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import type { Ino } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { fetchServerStatus } from '../../../src/io/grpc/admin-client.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';
import { type BenchServers, cpuSecondsOf, percentile, rounded } from '../bench-servers.ts';
import { fill } from './fill.ts';

const LOOKUPS = 3_000;

/** The median time to find a random file, which the client has not seen. */
async function lookupMs(client: MetaClient, directories: readonly number[]): Promise<number> {
  const timesMs: number[] = [];
  for (let count = 0; count < LOOKUPS; count++) {
    const parent = directories[randomInt(directories.length)] as Ino;
    const begun = performance.now();
    assert.ok(await client.lookup(parent, bytes(`file-${randomInt(1_000)}`)));
    timesMs.push(performance.now() - begun);
  }
  await client.close();
  return rounded(
    percentile(
      timesMs.sort((a, b) => a - b),
      0.5,
    ),
  );
}

/** Creates a tenth of the files, and then all. Prints what the leader has needed each time. */
export async function grow(servers: BenchServers, client: MetaClient, files: number): Promise<void> {
  const directories: number[] = [];
  let seconds = 0;
  for (const count of [files / 10, files]) {
    const begunMs = performance.now();
    await fill(client, count, undefined, directories);
    seconds += (performance.now() - begunMs) / 1000;
    const { pid, rssBytes } = await fetchServerStatus(await servers.leader(client), 30_000);
    const leader = { cpuSeconds: cpuSecondsOf(pid), rssMiB: Math.round(rssBytes / MIB) };
    const lookup = await lookupMs(servers.client('reader'), directories);
    console.log(JSON.stringify({ files: count, seconds: Math.round(seconds), ...leader, lookupMs: lookup }));
  }
}
