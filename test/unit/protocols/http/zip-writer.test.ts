import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { buffer } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { crc32, inflateRawSync } from 'node:zlib';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { type ZipMember, zipOf } from '../../../../src/protocols/http/zip-writer.ts';

const modified = new Date('2021-03-04T05:06:07Z');

function fileOf(name: string | Buffer, data: Buffer, mode = 0o100644): ZipMember {
  async function* pieces(): AsyncGenerator<Uint8Array, void> {
    for (let at = 0; at < data.length; at += 100 * KIB) yield data.subarray(at, at + 100 * KIB);
  }
  return { name: Buffer.from(name), mode, modified, content: { size: data.length, pieces: pieces() } };
}

/** Reads only the local headers, by the rules of Java's ZipInputStream. */
function* streamed(zip: Buffer): Generator<{ name: Buffer; data: Buffer; sec: number }> {
  for (let at = 0; zip.readUInt32LE(at) === 0x04034b50; ) {
    const extra = at + 30 + zip.readUInt16LE(at + 26);
    const start = extra + zip.readUInt16LE(at + 28);
    let field = extra;
    while (zip.readUInt16LE(field) !== 0x5455) field += 4 + zip.readUInt16LE(field + 2);
    const member = { name: zip.subarray(at + 30, extra), sec: zip.readInt32LE(field + 5) };
    if ((zip.readUInt16LE(at + 6) & 8) === 0) {
      const data = zip.subarray(start, start + zip.readUInt32LE(at + 18));
      assert.equal(zip.readUInt32LE(at + 14), crc32(data));
      yield { ...member, data };
      at = start + data.length;
      continue;
    }
    assert.equal(zip.readUInt16LE(at + 8), 8, 'only DEFLATED entries can have EXT descriptor');
    const inflated = inflateRawSync(zip.subarray(start), { info: true });
    const { buffer: data, engine } = inflated as unknown as {
      buffer: Buffer;
      engine: { bytesWritten: number };
    };
    const end = start + engine.bytesWritten;
    const descriptor = [4, 8, 12].map((offset) => zip.readUInt32LE(end + offset));
    assert.deepEqual(descriptor, [crc32(data), engine.bytesWritten, data.length]);
    yield { ...member, data };
    at = end + 16;
  }
}

describe('a ZIP file', () => {
  it('can be read as a stream, with the bytes of each name and times in UTC', async () => {
    const files = [0, 1, 256 * KIB, 256 * KIB + 1, MIB].map((size, index) => ({
      name: Buffer.from([' a\\b ', 'c:', '資料', 'x', 'y'][index]!),
      data: Buffer.alloc(size, 'ringfs!'),
      sec: modified.getTime() / 1000,
    }));
    files.push({ ...files[1]!, name: Buffer.of(0xff) }, { ...files[1]!, name: Buffer.of(0xfe) });
    const zip = await buffer(zipOf(files.map(({ name, data }) => fileOf(name, data))));
    assert.deepEqual([...streamed(zip)], files);
  });

  it('has one directory for the members of all its writers', async () => {
    const list = `import io, sys, zipfile
z = zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read()))
print(all(z.read(i).decode() == i.filename for i in z.infolist()), len(z.infolist()), {i.external_attr >> 16 for i in z.infolist()})`;
    for (const count of [0, 500, 1001]) {
      const members = Array.from({ length: count }, (_, n) =>
        fileOf(`é${n}`, Buffer.from(`é${n}`), 0o100755),
      );
      const input = await buffer(zipOf(members));
      const modes = count === 0 ? 'set()' : `{${0o100755}}`;
      assert.equal(execFileSync('python3', ['-c', list], { input }).toString(), `True ${count} ${modes}\n`);
    }
  });

  it('reads little ahead of a slow reader, delays no other, and ends its members', async () => {
    let [read, open] = [0, 0];
    async function* endless(): AsyncGenerator<Uint8Array, void> {
      for (; ; read++) yield new Uint8Array(MIB);
    }
    async function* members(): AsyncGenerator<ZipMember, void> {
      open++;
      try {
        yield {
          name: Buffer.from('a'),
          mode: 0o100644,
          modified,
          content: { size: 2 ** 40, pieces: endless() },
        };
      } finally {
        open--;
      }
    }
    const slow = Array.from({ length: 8 }, () => zipOf(members()));
    for (const zip of slow) for (let piece = 0; piece < 3; piece++) await zip.next();
    assert.ok((await buffer(zipOf([fileOf('b', Buffer.alloc(MIB))]))).length > MIB);
    assert.ok(read <= 5 * slow.length, `${read} MiB were read`);
    for (const zip of slow) await zip.return();
    assert.equal(open, 0);
  });

  it('fails if a member fails', async () => {
    for (const size of [KIB, MIB]) {
      async function* pieces(): AsyncGenerator<Uint8Array, void> {
        yield new Uint8Array(9);
        throw new Error('broken');
      }
      const member = { ...fileOf('a', Buffer.alloc(0)), content: { size, pieces: pieces() } };
      await assert.rejects(buffer(zipOf([member])), /broken/);
    }
  });
});
