import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import type { Ino } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import { callAdmin } from '../../../src/io/grpc/admin-client.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';
import { type BenchServers, cpuSecondsOf, percentile, rounded } from '../bench-servers.ts';
import { fill } from './fill.ts';

const ROUNDS = 20;
const LOOKUPS_PER_ROUND = 200;

async function filled(servers: BenchServers, files: number) {
  const client = servers.client('writer', 120_000);
  const begunMs = performance.now();
  const directories = await fill(client, files);
  const seconds = Math.round((performance.now() - begunMs) / 1000);
  const { pid, rssBytes } = await callAdmin(await servers.leader(client), 'status', {}, 30_000);
  await client.close();
  const cost = { files, seconds, cpuSeconds: cpuSecondsOf(pid), rssMiB: Math.round(rssBytes / MIB) };
  return { servers, directories, cost, lookupsMs: [] as number[] };
}

/** The times to find random files. The client is new, so it has no listing of their directories. */
async function timeLookups(servers: BenchServers, directories: readonly number[]): Promise<number[]> {
  const client = servers.client('reader');
  const timesMs: number[] = [];
  for (let count = 0; count < LOOKUPS_PER_ROUND; count++) {
    const parent = directories[randomInt(directories.length)] as Ino;
    const begun = performance.now();
    assert.ok(await client.lookup(parent, bytes(`file-${randomInt(1_000)}`)));
    timesMs.push(performance.now() - begun);
  }
  await client.close();
  return timesMs;
}

/** One cluster gets `files`, and another a tenth of them. Then they answer lookups in turns. */
export async function growth(large: BenchServers, small: BenchServers, files: number): Promise<object> {
  const trees = [await filled(large, files), await filled(small, files / 10)];
  // The page cache may have lost the older tables, and the lookups would then measure the disk.
  spawnSync('find', [large.root, small.root, '-name', '*.sst', '-exec', 'cksum', '{}', '+']);
  for (let round = 0; round < ROUNDS; round++) {
    for (const tree of trees) tree.lookupsMs.push(...(await timeLookups(tree.servers, tree.directories)));
  }
  return trees.map(({ cost, lookupsMs }) => {
    lookupsMs.sort((a, b) => a - b);
    return { ...cost, lookupMs: rounded(percentile(lookupsMs, 0.5)) };
  });
}
