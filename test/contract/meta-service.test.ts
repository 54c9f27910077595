import assert from 'node:assert/strict';
import { EMPTY_BYTES } from '../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import type { MetaService } from '../../src/ports/meta-service.ts';
import { MemoryBlockService } from '../support/blocks/memory-block-service.ts';
import { sharedMemoryMeta } from '../support/meta/memory-meta-service.ts';
import { MetaCluster } from '../support/meta/meta-cluster.ts';
import { mkdir, mkfile, unlink } from '../support/namespace/namespace-ops.ts';
import { type MetaWorld, metaServiceContract } from './meta-service-suite.ts';

async function makeHome(client: MetaService): Promise<Ino> {
  return (await client.commit([mkdir(ROOT_INO, 'home')])).results[0]!.ino as Ino;
}

async function inMemory(): Promise<MetaWorld> {
  const shared = sharedMemoryMeta();
  const [a, b] = [shared.client(), shared.client()];
  return { a, b, home: await makeHome(b), blocks: new MemoryBlockService(), run: (work) => work };
}

/** With `worksAhead`, both clients are as in a mount, and `home` is delegated to `a`. */
async function inCluster({ worksAhead = false, withEdits = true }): Promise<MetaWorld> {
  const blocks = new MemoryBlockService();
  const cluster = new MetaCluster({ ring: () => ({ blocks }) });
  const { timers } = cluster;
  cluster.network.onDeliver = ({ body }) => {
    if (!withEdits && body.$case === 'commit') Object.assign(body.value as object, { edits: undefined });
    return true;
  };
  const [a, b] = [await cluster.leased('a', { worksAhead }), await cluster.leased('b', { worksAhead })];
  for (const client of [a, b]) client.packInto(blocks);
  const home = await timers.resolve(makeHome(await cluster.leased('setup')));
  await timers.resolve(a.commit([mkfile(home, 'first'), unlink(home, 'first')]));
  if (worksAhead) await timers.until(() => a.mayKeepNames(home), 10_000, 'a delegation');
  const { attr } = await timers.resolve(a.readdir(home, EMPTY_BYTES, 1, true));
  assert.deepEqual([a.answersAhead(attr), a.packs(attr)], [worksAhead, worksAhead]);
  return { a, b, home, blocks, run: (work) => timers.resolve(work) };
}

metaServiceContract('in memory', inMemory);
metaServiceContract('the client of a mount', () => inCluster({ worksAhead: true }));
metaServiceContract('a client that waits for each commit', () => inCluster({}));
metaServiceContract('a client whose leader is of RingFS 0.1.0', () => inCluster({ withEdits: false }));
