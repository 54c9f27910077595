import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { PIECE_BYTES_MAX, PIECE_BYTES_MIN } from '../../../src/sync/limits.ts';
import { type ContentDigest, Digester, decodePieces } from '../../../src/sync/pieces.ts';

const MIB = 1024 * 1024;
const CONTENT = Buffer.from(seededRandom(1).bytes(6 * MIB));

async function digest(content: Buffer, partBytes = 100_000): Promise<Required<ContentDigest>> {
  const digester = new Digester(content.length);
  async function* parts(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < content.length; at += partBytes) yield content.subarray(at, at + partBytes);
  }
  const out: Buffer[] = [];
  for await (const data of digester.through(parts())) out.push(Buffer.from(data as Uint8Array));
  assert.ok(Buffer.concat(out).equals(content));
  return digester.result() as Required<ContentDigest>;
}

describe('pieces of a large file', () => {
  it('cover the file, and have a length within the limits', async () => {
    const pieces = decodePieces((await digest(CONTENT)).pieces);
    let offset = 0;
    for (const piece of pieces) {
      assert.equal(piece.offset, offset);
      offset += piece.length;
      assert.ok(piece.length <= PIECE_BYTES_MAX);
      assert.ok(piece.length >= PIECE_BYTES_MIN || offset === CONTENT.length);
    }
    assert.equal(offset, CONTENT.length);
    assert.ok(pieces.length > 10, `${pieces.length} pieces`);
  });

  it('do not depend on the parts in which the content arrives', async () => {
    assert.deepEqual(await digest(CONTENT, 777_777), await digest(CONTENT, 4096));
  });

  it('stay the same after an insertion, except around it', async () => {
    const before = new Set(decodePieces((await digest(CONTENT)).pieces).map(({ id }) => id));
    const changed = Buffer.concat([CONTENT.subarray(0, MIB), Buffer.from('new'), CONTENT.subarray(MIB)]);
    for (const content of [Buffer.concat([Buffer.from('new'), CONTENT]), changed]) {
      const fresh = decodePieces((await digest(content)).pieces).filter(({ id }) => !before.has(id));
      const bytes = fresh.reduce((sum, { length }) => sum + length, 0);
      assert.ok(bytes <= 2 * PIECE_BYTES_MAX, `${bytes} bytes of new pieces`);
    }
  });
});
