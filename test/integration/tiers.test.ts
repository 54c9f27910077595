import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { S3Store } from '../../src/io/objects/s3-store.ts';
import { connect } from '../../src/library/index.ts';
import { objectStoreSuite } from '../contract/object-store-suite.ts';
import { RealStore } from '../support/objects/real-store.ts';
import { StoreProxy, s3Error } from '../support/objects/store-proxy.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { fails, runRingfs, succeeds } from '../support/processes/run-ringfs.ts';
import { ServerGroup } from '../support/processes/server-group.ts';
import { shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';
import { REPOSITORY } from '../support/releases/fixtures.ts';

useCommandThread();

const MIB = 2 ** 20;
let store: RealStore;
let proxy: StoreProxy;

before(async () => {
  store = await RealStore.start();
  proxy = await StoreProxy.start(store.port);
});
after(async () => {
  proxy.close();
  await store.close();
});

describe('objects in a bucket', () => {
  let stores = 0;
  objectStoreSuite(() => new S3Store(store.bucket(`suite/${stores++}`)));

  it('are listed beyond one page', async () => {
    const client = new S3Store(store.bucket('many'));
    const names = Array.from({ length: 1_010 }, (_, at) => String(at)).sort();
    await Promise.all(names.map((name) => client.put(name, Uint8Array.of(1))));
    client.close();
    assert.deepEqual(await store.names('many'), names);
  });

  it('are never called absent by a store that fails', async (t) => {
    t.after(() => {
      proxy.answer = undefined;
    });
    const cases: readonly (readonly [StoreProxy['answer'], RegExp])[] = [
      [s3Error(404, 'NoSuchBucket'), /the bucket does not exist/],
      [s3Error(403, 'AccessDenied'), /the key is wrong, or lacks a right/],
      [
        (_, reply) => reply.writeHead(404).end('<html>Not found</html>'),
        /status 404, and not as an S3 store does/,
      ],
      [(_, reply) => reply.writeHead(200, { 'content-length': 9 }).write('x'), /the store does not answer/],
      [() => undefined, /the store does not answer/],
      [s3Error(503, 'SlowDown'), /the store throttles requests/],
    ];
    for (const [answer, message] of cases) {
      proxy.answer = answer;
      const client = new S3Store({ ...store.bucket('p'), endpoint: proxy.endpoint }, { silenceMs: 300 });
      await assert.rejects(client.get('x'), { name: 'ObjectStoreError', message });
      client.close();
    }
  });
});

describe('tiers of a cluster', () => {
  let cluster: TestCluster;
  const files = new Map<string, Buffer>();
  const on = (): string[] => ['--data', cluster.data];
  const bucket = (prefix: string): string[] => [
    `s3://bucket/${prefix}`,
    '--endpoint',
    proxy.endpoint,
    ...on(),
  ];
  const open = () => connect({ servers: cluster.addresses });
  const report = () => cluster.status();
  const fragmentsOf = (server: string): string[] => {
    const folder = path.join(cluster.data, server, 'block/fragments');
    return readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((name) =>
      name.length > 64 ? path.join(folder, name) : [],
    );
  };

  /** Through the mount, with fsync. */
  async function write(name: string, bytes: number): Promise<void> {
    files.set(name, randomBytes(bytes));
    writeFileSync(path.join(store.root, name), files.get(name)!);
    await shAsync(`dd if=${store.root}/${name} of=${cluster.path(name)} bs=4M conv=fsync`);
  }

  /** With a new client, which has no cache. */
  async function readAll(names = [...files.keys()]): Promise<void> {
    const fs = await open();
    try {
      for (const name of names) assert.ok(files.get(name)!.equals(await fs.readFile(`/${name}`)), name);
    } finally {
      await fs.close();
    }
  }

  const settled = (blocks: number, copies: number) =>
    until(`a tier has ${blocks} blocks, and the nodes have ${copies} copies`, async () => {
      const { servers } = await report();
      const tier = servers.flatMap(({ tiers = [] }) => tiers).at(-1);
      const held = servers.reduce((sum, { ring }) => sum + (ring?.blocks ?? 0), 0);
      return tier?.blocks === blocks && tier.deletingBlocks === 0 && held === copies && tier;
    });

  before(async () => {
    process.env['RINGFS_GC_GRACE'] = '1';
    cluster = await TestCluster.start();
    await write('a', 8 * MIB);
    await write('b', 4 * MIB);
    await write('small', 100_000);
  });
  after(() => cluster.remove());

  it('refuse a bucket or a code that cannot work, and say why', async () => {
    const add = (message: RegExp, ...args: string[]) =>
      fails(message, 'tier', 'add', 'cold', '--after', '0', ...args);
    const foreign = new S3Store(store.bucket('foreign'));
    await foreign.put('ringfs-tier.json', Buffer.from('{"format":1,"identity":"other"}'));
    foreign.close();
    await add(
      /block node s\d: .*the store does not answer/,
      's3://bucket/p',
      '--endpoint',
      `http://127.0.0.1:${cluster.basePort + 4}`,
      ...on(),
    );
    await add(/block node s\d: .*key/, ...bucket('p'), '--profile', 'wrong');
    await add(/there is no key: write the profile none/, ...bucket('p'), '--profile', 'none');
    await add(/it belongs to another cluster/, ...bucket('foreign'));
    await add(/it has other objects, such as x/, ...bucket('ready'));
    await add(/8\+3 needs 11 living block nodes that take blocks, not 3/, '--code', '8+3', ...on());
  });

  it('move old blocks into a bucket with one PUT each, and leave small ones', async () => {
    await succeeds('tier', 'add', 'cold', ...bucket('cold'), '--after', '0');
    await settled(3, 3);
    assert.equal(proxy.takeForms().filter((line) => line.startsWith('PUT')).length, 3);
    assert.match(
      await succeeds('status', '--check', ...on()),
      /tier cold \(s3:\/\/bucket\/cold\).*: 3 blocks \(12/,
    );
  });

  it('are not harmed by the restore drill of the manual', async (t) => {
    const spare = await ServerGroup.make(1);
    t.after(() => spare.close());
    const manual = readFileSync(path.join(REPOSITORY, 'docs/operate/restore-drill.md'), 'utf8');
    const steps = manual
      .split('## A dump')[1]!
      .split('\n## ')[0]!
      .match(/(?<=^ {4}ringfs )[^#\n]+/gm)!;
    assert.equal(steps.length, 7);
    const objects = await store.names('cold');
    for (const step of steps) {
      const words = step
        .replaceAll('host1:7400', cluster.addresses[0]!)
        .replaceAll('spare:7400', spare.address('s1'))
        .replaceAll('/srv/drill', spare.root)
        .replace('/project/report.pdf', '/b')
        .trim()
        .split(/ +/);
      if (words[0] !== 'server') await succeeds(...words);
      else {
        await spare.start('s1').ready();
        await until('the spare tells that it only reads', async () =>
          (await spare.status()).servers.some(({ detail }) => /only reads/.test(detail)),
        );
      }
    }
    assert.deepEqual(readFileSync(path.join(spare.root, 'b')), files.get('b'));
    const onSpare = ['cold', '--servers', spare.address('s1')];
    assert.match(await succeeds('tier', 'take-over', '--dry-run', ...onSpare), /would take s3:.* over from/);
    await succeeds('tier', 'drain', ...onSpare);
    await succeeds('tier', 'remove', ...onSpare);
    assert.deepEqual(await store.names('cold'), objects);
    assert.deepEqual(
      (await spare.status()).servers.map(({ ring }) => ring?.members),
      [1, undefined, undefined],
    );
    assert.deepEqual(
      (await report()).servers.map(({ address }) => address),
      cluster.addresses,
    );
  });

  it('need two GETs for a cold 4 KiB, and one for each block that 16 clients read', async () => {
    proxy.takeForms();
    const fs = await open();
    const parts = [];
    for await (const part of fs.read('/b', { start: 3_000_000, end: 3_004_096 })) parts.push(part);
    await fs.close();
    assert.deepEqual(Buffer.concat(parts), files.get('b')!.subarray(3_000_000, 3_004_096));
    assert.deepEqual(
      proxy.takeForms().map((line) => line.endsWith('range')),
      [true, true],
    );
    // On busy cores, 48 handshakes at once in one process outlast the limit of a connection.
    const clients = [];
    for (let n = 0; n < 16; n++) clients.push(await open());
    const read = await Promise.all(clients.map((each) => each.readFile('/a').finally(() => each.close())));
    for (const content of read) assert.ok(files.get('a')!.equals(content));
    const gets = proxy.takeForms();
    assert.equal(gets.length, 2, gets.join('\n'));
  });

  it('fail no write while the bucket is away, tell of it, and go on afterwards', async (t) => {
    t.after(() => {
      proxy.answer = undefined;
    });
    proxy.answer = s3Error(500, 'InternalError');
    await write('c', 4 * MIB);
    await until('the status tells', async () =>
      (await report()).servers.some(({ detail }) => /status 500/.test(detail)),
    );
    await readAll(['c']);
    proxy.answer = undefined;
    await settled(4, 3);
    await until('all is well', async () => (await report()).health === 'ok');
  });

  it('delete the objects of deleted files, and let fsck find a damaged one', async () => {
    files.delete('c');
    await shAsync(`rm ${cluster.path('c')}`);
    await settled(3, 3);
    const client = new S3Store(store.bucket('cold'));
    // A second node may have converted the block too. Its form dies when it reports it.
    const [name] = await until('the bucket has three forms', async () => {
      const names = (await store.names('cold')).filter((each) => each.startsWith('forms'));
      return names.length === 3 && names;
    });
    const good = (await client.get(name!))!;
    await client.put(name!, good.with(MIB, good[MIB]! ^ 1));
    const { status, stdout } = await runRingfs('fsck', ...on());
    assert.match(stdout, /^\/[ab]: bytes \d+ to \d+ lost .*lost in its tier[\s\S]*3 good, 0 repaired/m);
    assert.equal(status, 4);
    await client.put(name!, good);
    client.close();
  });

  it('follow their store to another address, and only plan with --dry-run', async () => {
    for (const { endpoint } of [store, proxy]) {
      assert.ok((await succeeds('tier', 'set', 'cold', '--endpoint', endpoint, ...on())).includes(endpoint));
    }
    assert.match(
      await succeeds('tier', 'drain', 'cold', '--dry-run', ...on()),
      /takes blocks at once.*would take 3 blocks/s,
    );
  });

  it('go from the bucket to a code, whose fragments are rebuilt when they are lost or damaged', async () => {
    await fails(/cold has 3 blocks/, 'tier', 'remove', 'cold', ...on());
    await succeeds('tier', 'drain', 'cold', ...on());
    assert.match(await succeeds('tier', 'remove', 'cold', '--dry-run', ...on()), /would/);
    await succeeds('tier', 'remove', 'cold', ...on());
    assert.deepEqual(await store.names('cold'), ['ringfs-tier.json']);
    await succeeds('tier', 'add', 'coded', '--code', '2+1', '--after', '0', ...on());
    const { storedBytes, contentBytes, margin } = await settled(3, 3);
    assert.deepEqual([(storedBytes / contentBytes).toFixed(2), margin], ['1.50', 1]);
    const [lost, damaged] = fragmentsOf('s1') as [string, string];
    rmSync(lost);
    writeFileSync(damaged, readFileSync(damaged).fill(7, 5_000, 5_010));
    await readAll();
    assert.ok([0, 1].includes((await runRingfs('fsck', '--repair', ...on())).status!));
    assert.equal(fragmentsOf('s1').length, 3);
    await succeeds('fsck', ...on());
  });

  it('with write-through, give every synced byte back after all block disks were wiped', async () => {
    await succeeds('tier', 'drain', 'coded', '--no-wait', ...on());
    await succeeds('tier', 'add', 'home', ...bucket('home'), '--write-through');
    await settled(4, 0);
    await write('d', 5 * MIB);
    await cluster.killEverything();
    for (const server of ['s1', 's2', 's3']) {
      rmSync(path.join(cluster.data, server, 'block'), { recursive: true });
    }
    await cluster.up();
    await readAll();
  });
});
