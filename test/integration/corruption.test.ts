import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { ringfs, sha256, TestCluster, until } from '../support/processes/test-cluster.ts';

/** Flips one bit in the middle of this content, in the segments of one server. */
function damage(dir: string, content: Buffer): void {
  const middle = content.subarray(content.length / 2, content.length / 2 + 32);
  for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    const at = /seg-.*\.dat$/.test(name) ? readFileSync(path.join(dir, name)).indexOf(middle) : -1;
    if (at < 0) continue;
    const fd = openSync(path.join(dir, name), 'r+');
    writeSync(fd, Buffer.of(middle[0]! ^ 0x10), 0, 1, at);
    closeSync(fd);
    return;
  }
  assert.fail(`no segment in ${dir} has the content`);
}

describe('a corrupted block on one replica', () => {
  let cluster: TestCluster;
  let fresh = '';
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(async () => {
    if (fresh !== '') ringfs('umount', '--lazy', fresh);
    await cluster.remove();
    if (fresh !== '') rmSync(fresh, { recursive: true, force: true });
  });

  it('is read from another replica, repaired, counted and logged', async () => {
    const names = Array.from({ length: 12 }, (_, i) => `f${i}`);
    const contents = names.map(() => randomBytes(1_500_000));
    for (const [i, name] of names.entries()) writeFileSync(cluster.path(name), contents[i]!, { flush: true });
    const hashes = names.map((name) => sha256(cluster.path(name)));
    await until(
      'every server has every block',
      async () => new Set((await cluster.status()).servers.map((server) => server.ring?.blocks)).size === 1,
    );

    // A mount keeps to one node of its machine, which may be any. So each has some bad copies.
    for (const [i, content] of contents.entries()) {
      damage(path.join(cluster.data, `s${1 + (i % 3)}`, 'block'), content);
    }

    fresh = mkdtempSync(path.join(tmpdir(), 'ringfs-fresh-')); // a mount with an empty block cache
    const log = path.join(cluster.data, 'logs', 'fresh.log');
    assert.equal(
      ringfs('mount', cluster.addresses.join(','), fresh, '-o', `nosharecache,log=${log},log_format=json`)
        .status,
      0,
    );
    for (const [i, name] of names.entries()) assert.equal(sha256(path.join(fresh, name)), hashes[i], name);

    const { id } = await until('the damage is counted and repaired', async () =>
      (await cluster.status()).servers.find(
        ({ ring }) => (ring?.corruptFound ?? 0) > 0 && (ring?.repaired ?? 0) > 0,
      ),
    );
    const logged = [log, path.join(cluster.data, 'logs', `${id}.log`)]
      .map((file) => readFileSync(file, 'utf8'))
      .join('\n');
    assert.match(logged, /corrupt|does not match/i);
  });
});
