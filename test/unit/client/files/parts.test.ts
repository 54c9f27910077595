import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CHUNK_SIZE_BYTES, MIB } from '../../../../src/base/limits.ts';
import { Hole } from '../../../../src/base/parts.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { Files } from '../../../../src/client/files/files.ts';
import type { OpenFile } from '../../../../src/client/files/open-file.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';

const HUGE = 10 ** 13;
const DATA = seededRandom(1).bytes(MIB + 10);

async function scene(size: number, spans: readonly (readonly [offset: number, length: number])[]) {
  const cluster = new Cluster();
  const [reader, writer] = [cluster.mount(), cluster.mount()].map(
    ({ meta, vfs }) => new Files({ meta, files: vfs }, { uid: 0, gid: 0 }),
  );
  const prepare = async (file: OpenFile): Promise<void> => {
    for (const [offset, length] of spans) await file.write(offset, DATA.subarray(0, length));
    await file.truncate(size);
  };
  await writer!.write('f', [], { prepare });
  return { reader: reader!, writer: writer! };
}

describe('the parts of a file', () => {
  it('are exactly its data and its holes', async () => {
    const gaps = [1, 5000, MIB - 1, MIB, CHUNK_SIZE_BYTES - 10, 10 ** 11];
    for (let seed = 0; seed < 12; seed++) {
      const spans: [number, number][] = [];
      let size = 0;
      for (const choice of seededRandom(seed).bytes(6)) {
        spans.push([size + gaps[choice % gaps.length]!, [1, 40_000, 40, 4096, DATA.length][choice % 5]!]);
        size = spans.at(-1)![0] + spans.at(-1)![1];
      }
      size += (seed % 2) * HUGE;
      await using file = await (await scene(size, spans)).reader.open('f');
      const found: [number, Buffer][] = [];
      let at = 0;
      for await (const part of file.parts(0, size)) {
        const last = found.at(-1);
        if (part instanceof Hole) assert.ok(part.length > 0);
        else if (last && last[0] + last[1].length === at) last[1] = Buffer.concat([last[1], part]);
        else found.push([at, Buffer.from(part)]);
        at += part.length;
      }
      assert.equal(at, size);
      assert.deepEqual(
        found.map(([offset, { length }]) => [offset, length]),
        spans,
        `seed ${seed}`,
      );
      assert.ok(found.every(([, data]) => data.equals(DATA.subarray(0, data.length))));
    }
  });

  for (const [name, change] of Object.entries({
    'cuts off': (file: OpenFile) => file.truncate(10).then(() => file.truncate(HUGE)),
    overwrites: (file: OpenFile) => file.write(HUGE / 2, Uint8Array.of(1)),
  })) {
    it(`fail if another client ${name} data that is still to come`, async () => {
      const { reader, writer } = await scene(HUGE, [
        [0, 10],
        [HUGE / 2, 10],
      ]);
      await using file = await reader.open('f');
      await file.hold();
      await using other = await writer.open('f', { write: true });
      await change(other).then(() => other.sync());
      await assert.rejects(
        async () => {
          for await (const part of file.parts(0, HUGE)) assert.ok(part.length < HUGE / 2);
        },
        { code: 'EAGAIN' },
      );
    });
  }
});
