import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { constants, type FileHandle, mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { after, describe, it } from 'node:test';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { alignedBuffer } from '../../../../src/io/os/aligned-buffer.ts';
import { linuxKernelReads } from '../../../../src/io/os/kernel-reads.ts';
import { hasOwnBuffer } from '../../../../src/io/os/own-buffer.ts';
import { PolledReads } from '../../../../src/io/os/polled-reads.ts';
import { DirectReads } from '../../../../src/io/segments/direct-reads.ts';

const READ = { fd: 3, into: new Uint8Array(1), length: 1, offset: 0 };

/** A disk whose reads end when the test says so. */
class Disk {
  readonly tags: number[] = [];
  readonly ended: [tag: number, result: number][] = [];
  accepts = true;
  polls = 0;
  readonly reads = new PolledReads(8, () => ({
    submit: (tag) => this.tags.push(tag) > 0 && this.accepts,
    collect: (onEnd) => {
      this.polls++;
      for (const [tag, result] of this.ended.splice(0)) onEnd(tag, result);
    },
  }));

  /** Asks until a read is taken. */
  begin(): { skipped: number; tag: number; bytes: Promise<number | undefined> } {
    for (let skipped = 0; ; skipped++) {
      const bytes = this.reads.read(READ);
      if (bytes !== undefined) return { skipped, tag: this.tags.at(-1)!, bytes };
    }
  }
}

describe('polled reads', () => {
  it('end in any order, leave errors to the caller, and then poll no more', async () => {
    const disk = new Disk();
    const [a, b, c] = [disk.begin(), disk.begin(), disk.begin()];
    disk.ended.push([c.tag, 3], [b.tag, -5]);
    assert.deepEqual([await b.bytes, await c.bytes], [undefined, 3]);
    disk.ended.push([a.tag, 0]);
    assert.equal(await a.bytes, 0);
    const { polls } = disk;
    await setTimeout(5);
    assert.equal(disk.polls, polls);
  });

  it('let the event loop sleep while a disk hangs, and leave other reads to the pool', async () => {
    const disk = new Disk();
    const { tag, bytes } = disk.begin();
    await setTimeout(5);
    disk.polls = 0;
    for (let n = 0; n < 20; n++) await setTimeout(1);
    assert.ok(disk.polls <= 60, `${disk.polls} polls`);
    assert.equal(disk.reads.read(READ), undefined);
    disk.ended.push([tag, 1]);
    assert.equal(await bytes, 1);
  });

  for (const [kind, result, delayMs] of [
    ['slow', 1, 3],
    ['failing', -11, 0],
  ] as const) {
    it(`only probe a ${kind} disk now and then`, async () => {
      const disk = new Disk();
      for (let n = 0; n < 8; n++) {
        const { skipped, tag, bytes } = disk.begin();
        assert.equal(skipped > 100, n >= 4);
        if (delayMs > 0) await setTimeout(delayMs);
        disk.ended.push([tag, result]);
        await bytes;
      }
    });
  }

  it('are left to the caller if the kernel refuses or lacks them', () => {
    const disk = new Disk();
    disk.accepts = false;
    for (const reads of [disk.reads, new PolledReads(8, () => undefined)]) {
      for (let n = 0; n < 1000; n++) assert.equal(reads.read(READ), undefined);
    }
    assert.ok(disk.tags.length < 10);
  });
});

describe('direct reads of a real file', async () => {
  // /tmp may be in memory, which has no direct I/O.
  const folder = await mkdtemp('/var/tmp/ringfs-direct-');
  const content = randomBytes(2 * MIB + 100);
  await writeFile(`${folder}/f`, content, { flush: true });
  const file: FileHandle = await open(`${folder}/f`, constants.O_RDONLY | constants.O_DIRECT);
  after(() => file.close().then(() => rm(folder, { recursive: true })));

  it('are performed by the kernel, or fail with an errno', async () => {
    const kernel = linuxKernelReads(2)!;
    const read = { fd: file.fd, into: alignedBuffer(64 * KIB)!, length: 8 * KIB, offset: MIB };
    assert.equal(kernel.submit(1, { ...read, fd: -1 }), false);
    let ended: number[] | undefined;
    // Some file systems refuse a read that must not wait.
    if (!kernel.submit(2 ** 32 - 1, read)) return;
    for (; ended === undefined; await setImmediate()) {
      kernel.collect((...event) => {
        ended = event;
      });
    }
    assert.equal(ended[0], 2 ** 32 - 1);
    assert.ok(
      ended[1] === -11 || content.subarray(MIB, MIB + 8 * KIB).equals(read.into.subarray(0, ended[1])),
    );
  });

  it('give any range, side by side and beyond the end, in buffers of their own', async () => {
    const [reads, random] = [DirectReads.make()!, seededRandom(1)];
    const ranges = Array.from({ length: 600 }, () => ({
      offset: Math.floor(random.next() * (content.length + 8 * KIB)),
      length: Math.ceil(2 ** (random.next() * 20)),
    }));
    const results = await Promise.all(ranges.map(({ offset, length }) => reads.read(file, offset, length)));
    for (const [n, { offset, length }] of ranges.entries()) {
      const bytes = results[n]!;
      assert.ok(content.subarray(offset, offset + length).equals(bytes), `${length} bytes at ${offset}`);
      if (bytes.length === length) assert.ok(hasOwnBuffer(bytes) || bytes.buffer.byteLength === length);
    }
  });
});
