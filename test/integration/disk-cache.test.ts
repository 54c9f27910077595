import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';

/** Small files share packs. One name is not UTF-8. */
const FILES = [
  ...Array.from({ length: 100 }, (_, i) => ({ name: `small${i}`, content: randomBytes(20_000) })),
  { name: 'large\xff', content: randomBytes(9_000_000) },
];
const fileIn = (directory: string, name: string): Buffer =>
  Buffer.concat([Buffer.from(`${directory}/`), Buffer.from(name, 'latin1')]);

function done(...args: string[]): string {
  const { status, stdout, stderr } = ringfs(...args);
  assert.equal(status, 0, stderr);
  return stdout;
}

describe('the cache on disk of a client with its own key', () => {
  let cluster: TestCluster;
  let metrics = '';
  const beside = (name: string): string => path.join(path.dirname(cluster.data), name);

  before(async () => {
    cluster = await TestCluster.startSingle();
    metrics = `127.0.0.1:${await freePorts(1)}`;
    mkdirSync(cluster.path('team/tree'), { recursive: true });
    for (const { name, content } of FILES) writeFileSync(fileIn(cluster.path('team/tree'), name), content);
    const key = done(
      'client',
      'add',
      'reader',
      '--root',
      '--path',
      '/team',
      '--read-only',
      '--data',
      cluster.data,
    );
    writeFileSync(beside('key'), key, { mode: 0o600 });
    mkdirSync(beside('second'));
  });
  afterEach(() => void ringfs('umount', beside('second')));
  after(() => cluster.remove());

  function mount(cache: string): void {
    const options = `nosharecache,key=${beside('key')},cache-dir=${beside(cache)},log=${beside('log')},metrics_listen=${metrics}`;
    done('mount', cluster.addresses.join(','), beside('second'), '-o', options);
  }

  /** Compares all files. Returns the bytes that the mount has fetched from block nodes. */
  async function readAll(): Promise<number> {
    for (const { name, content } of FILES) {
      assert.ok(readFileSync(fileIn(beside('second/tree'), name)).equals(content), name);
    }
    const text = await (
      await fetch(`http://${metrics}/metrics`, { headers: { connection: 'close' } })
    ).text();
    return Number(/^ringfs_mount_block_fetched_bytes_total (\d+)/m.exec(text)?.[1]);
  }

  it('is filled by warmup, and serves all reads after a remount', async () => {
    mount('warm');
    assert.match(done('warmup', beside('second')), /^101 files/);
    done('umount', beside('second'));
    mount('warm');
    assert.equal(await readAll(), 0);
  });

  it('gives no wrong bytes if its files are damaged', async () => {
    mount('damaged');
    done('warmup', beside('second/tree'));
    for (const name of readdirSync(beside('damaged'), { recursive: true, encoding: 'utf8' })) {
      const file = path.join(beside('damaged'), name);
      if (!statSync(file).isFile()) continue;
      const bytes = readFileSync(file);
      writeFileSync(file, bytes.fill(0, bytes.length - 100));
    }
    assert.ok((await readAll()) > 0);
  });

  it('is asked for if a mount has none', () => {
    const { status, stderr } = ringfs('warmup', cluster.mount);
    assert.equal(status, 1);
    assert.match(stderr, /-o cache-dir=DIR/);
  });
});
