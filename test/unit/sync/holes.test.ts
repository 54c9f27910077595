import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import {
  closeSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  statSync,
  utimesSync,
  writeSync,
} from 'node:fs';
import { describe, it, type TestContext } from 'node:test';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { Hole, type Part } from '../../../src/base/parts.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Files } from '../../../src/client/files/files.ts';
import { localParts } from '../../../src/io/os/local-parts.ts';
import { ContentHash } from '../../../src/sync/content-hash.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { DiskLaptop } from '../../support/sync/disk-laptop.ts';

const CELL = 64 * KIB;
const HUGE = 10 ** 12;
const DATA = Buffer.from(seededRandom(1).bytes(2 * CELL));

/** The definition in FORMAT.md. */
function hashByFormat(content: Buffer): string {
  const kept: Buffer[] = [];
  const runs: [number, number][] = [];
  for (let at = 0; at < content.length; at += CELL) {
    const cell = content.subarray(at, at + CELL);
    if (!cell.equals(Buffer.alloc(CELL))) kept.push(cell);
    else runs.push([runs.at(-1)?.[1] === at ? runs.pop()![0] : at, at + CELL]);
  }
  const data = hash('sha256', Buffer.concat(kept));
  return runs.length === 0
    ? data
    : `sparse:${hash('sha256', runs.map(([from, to]) => `${from}-${to},`).join('') + data)}`;
}

function writeAt(file: string, size: number, places: readonly number[], data = DATA, flags = 'w'): void {
  const fd = openSync(file, flags);
  for (const at of places) writeSync(fd, data, 0, data.length, at);
  ftruncateSync(fd, size);
  closeSync(fd);
}

function assertHolds(file: string, size: number, places: readonly number[]): void {
  const stats = statSync(file);
  assert.equal(stats.size, size);
  assert.ok(stats.blocks * 512 < MIB, `${stats.blocks} blocks`);
  const [fd, found] = [openSync(file, 'r'), Buffer.alloc(DATA.length)];
  for (const at of places) {
    assert.ok(readSync(fd, found, 0, found.length, at) === found.length && found.equals(DATA));
  }
  closeSync(fd);
}

function scene(t: TestContext): { a: DiskLaptop; b: DiskLaptop; files: Files } {
  const cluster = new Cluster();
  const { meta, vfs } = cluster.mount();
  const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
  return { a: new DiskLaptop(t, cluster), b: new DiskLaptop(t, cluster), files };
}

const actions = async (laptop: DiskLaptop): Promise<string[]> =>
  (await laptop.run()).steps.map(({ action }) => action).filter((action) => action !== 'record');

describe('the hash of a content', () => {
  it('follows the format at each length, whatever is a hole and wherever the parts end', () => {
    const lengths = [0, 1, 4096, CELL - 1, CELL, CELL + 1, 2 * CELL];
    for (let seed = 0; seed < 60; seed++) {
      const [hasher, sofar] = [new ContentHash(), [] as Uint8Array[]];
      for (const choice of seededRandom(seed).bytes(6)) {
        const length = lengths[choice % lengths.length]!;
        const part: Part = [DATA.subarray(0, length), new Uint8Array(length), new Hole(length)][choice % 3]!;
        hasher.update(part);
        sofar.push(part instanceof Hole ? new Uint8Array(length) : part);
        assert.equal(hasher.digest(), hashByFormat(Buffer.concat(sofar)), `seed ${seed}`);
      }
    }
  });
});

describe('the sync of a sparse file', () => {
  for (const places of [[], [0], [HUGE - DATA.length], [4096, HUGE / 2, HUGE / 2 + 3 * CELL]]) {
    it(`keeps the holes around data at [${places}], also after changes`, async (t) => {
      const { a, b, files } = scene(t);
      writeAt(a.at('disk'), HUGE, places);
      assert.deepEqual([await actions(a), await actions(b)], [['upload'], ['download']]);
      assert.ok((await files.stat('disk')).allocatedBytes < MIB);
      assertHolds(b.at('disk'), HUGE, places);

      writeAt(b.at('disk'), 2 * HUGE, [HUGE / 4], DATA, 'r+');
      assert.deepEqual([await actions(b), await actions(a)], [['upload'], ['download']]);
      assertHolds(a.at('disk'), 2 * HUGE, [HUGE / 4, ...places]);

      renameSync(a.at('disk'), a.at('moved'));
      assert.deepEqual(await actions(a), ['move-remote']);
    });
  }

  it('sees data that has only moved within the holes', async (t) => {
    const { a } = scene(t);
    writeAt(a.at('disk'), HUGE, [0]);
    await a.run();
    writeAt(a.at('disk'), HUGE, [4 * CELL]);
    assert.deepEqual(await actions(a), ['upload']);
  });

  it('finds no conflict between a hole and written zeros', async (t) => {
    const { a, b } = scene(t);
    writeAt(a.at('disk'), 2 * MIB, [4096]);
    b.write('disk', readFileSync(a.at('disk')));
    await a.run();
    assert.deepEqual(await actions(b), ['reconcile']);
  });

  it('knows an unchanged and a renamed file by the plain hash of 0.4.0', async (t) => {
    const { a } = scene(t);
    writeAt(a.at('old'), 2 * MIB, [4096]);
    writeAt(a.at('new'), 2 * MIB, [8192]);
    await a.run();
    a.index.set('old', { ...a.index.entries.get('old')!, hash: hash('sha256', readFileSync(a.at('old'))) });
    utimesSync(a.at('old'), 1, 1);
    assert.deepEqual(await actions(a), []);
    for (const name of ['old', 'new']) renameSync(a.at(name), a.at(`${name}2`));
    assert.deepEqual(await actions(a), ['move-remote', 'move-remote']);
  });
});

describe('the parts of a local file', () => {
  it('have holes for runs of zeros if a sparse file tells none', async (t) => {
    const { a } = scene(t);
    a.write('f', Buffer.concat([DATA, Buffer.alloc(CELL), DATA, Buffer.alloc(5)]));
    const fd = openSync(a.at('f'), 'r');
    t.after(() => closeSync(fd));
    const partsWith = async (blocks: number): Promise<number[]> => {
      const found: number[] = [];
      for await (const part of localParts({ fd, size: 5 * CELL + 5, blocks })) {
        found.push(part instanceof Hole ? -part.length : part.length);
      }
      return found;
    };
    assert.deepEqual(await partsWith(1), [2 * CELL, -CELL, 2 * CELL + 5]);
    assert.deepEqual(await partsWith(1000), [5 * CELL + 5]);
  });

  it('end where a program cuts the file', async (t) => {
    const { a } = scene(t);
    writeAt(a.at('f'), HUGE, [0, HUGE / 2]);
    const fd = openSync(a.at('f'), 'r+');
    t.after(() => closeSync(fd));
    let length = 0;
    for await (const part of localParts({ fd, size: HUGE, blocks: 1 })) {
      ftruncateSync(fd, MIB);
      length += part.length;
    }
    assert.equal(length, MIB);
  });
});
