import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES, MIB } from '../../../../src/base/limits.ts';
import { O_APPEND, O_WRONLY } from '../../../../src/base/posix.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { OpenFile } from '../../../../src/client/files/open-file.ts';
import { bytes, Cluster, ROOT } from '../../../support/mount/vfs-fixture.ts';

const SIZE = 2 * MIB + 100;
const OLD = Buffer.alloc(SIZE, 'o');
const NEW = Buffer.alloc(SIZE, 'n');

/** The file has `OLD` at its start. It is a hole from there up to `size`. */
async function scene(size = SIZE) {
  const cluster = new Cluster();
  const [reader, writer] = [cluster.mount(), cluster.mount()].map(({ meta, vfs }) => {
    const tree = { meta, files: vfs };
    const open = async (flags = 0): Promise<OpenFile> => {
      const { ino } = await vfs.lookup(ROOT, ROOT_INO, bytes('f'));
      return await OpenFile.open(tree, ROOT, ino as Ino, O_WRONLY | flags);
    };
    return { files: new Files(tree, ROOT.caller), open };
  });
  assert(reader !== undefined && writer !== undefined);
  await writer.files.write('f', OLD);
  await using file = await writer.open();
  await file.truncate(size);
  return { cluster, reader, writer };
}

/** Reads `SIZE` bytes or more, with `change` after the first piece. */
async function readDuring(
  pieces: AsyncIterable<Uint8Array>,
  change: () => Promise<unknown>,
): Promise<Buffer> {
  const read: Uint8Array[] = [];
  for await (const piece of pieces) {
    if (read.push(piece) === 1) await change();
    if (read.length === 3) break;
  }
  return Buffer.concat(read).subarray(0, SIZE);
}

const CHANGES: Readonly<Record<string, (file: OpenFile) => Promise<unknown>>> = {
  overwrites: (file) => file.write(0, NEW),
  truncates: (file) => file.truncate(0),
  rewrites: (file) => file.truncate(0).then(() => file.write(0, NEW)),
};
const LARGE = 5 * CHUNK_SIZE_BYTES + 10;

describe('a file that changes while it is streamed', () => {
  for (const [name, change] of Object.entries(CHANGES)) {
    for (const side of ['writer', 'reader'] as const) {
      it(`comes in its first version if the ${side}'s client ${name} it`, async () => {
        const clients = await scene();
        await using file = await clients[side].open();
        const read = await readDuring(clients.reader.files.read('f'), async () => {
          await change(file);
          if (side === 'writer') await file.sync();
        });
        assert.ok(read.equals(OLD));
      });
    }

    it(`fails if a client ${name} it far from its end`, async () => {
      const { reader, writer } = await scene(LARGE);
      await using file = await writer.open();
      const reading = readDuring(reader.files.read('f'), () => change(file).then(() => file.sync()));
      await assert.rejects(reading, { code: 'EAGAIN', message: /changed while it was read/ });
    });
  }

  for (const size of [SIZE, LARGE]) {
    it(`survives appends to its ${size} bytes`, async () => {
      const { reader, writer } = await scene(size);
      await using log = await writer.open(O_APPEND);
      const append = () => log.write(0, bytes('more')).then(() => log.sync());
      assert.ok((await readDuring(reader.files.read('f'), append)).equals(OLD));
      assert.equal((await reader.files.stat('f')).size, size + 4);
    });
  }

  for (const side of ['writer', 'reader'] as const) {
    it(`fails, and gives no new byte, after a save in place by the ${side}'s client`, async () => {
      const clients = await scene(LARGE);
      const { files } = clients[side];
      await files.link('f', 'second');
      const prepare = (file: OpenFile): Promise<void> => file.truncate(LARGE);
      const pieces = clients.reader.files.read('f');
      assert.ok((await pieces.next()).value?.every((byte) => byte === OLD[0]));
      await files.write('f', NEW, { prepare });
      await assert.rejects(pieces.next(), { code: 'EAGAIN', message: /changed while it was read/ });
    });
  }

  it('fails if the blocks of its first version are gone', async () => {
    const { cluster, reader, writer } = await scene();
    const old = [...cluster.blocks.keys()];
    await using file = await writer.open();
    const reading = readDuring(reader.files.read('f'), async () => {
      await file.write(0, NEW).then(() => file.sync());
      for (const id of old) cluster.blocks.delete(id);
    });
    await assert.rejects(reading, { code: 'EAGAIN' });
  });

  it('has the bytes of the attributes that were sent before', async () => {
    const { reader, writer } = await scene();
    await using file = await reader.files.open('f');
    const { size } = await file.hold();
    await using other = await writer.open();
    await other.write(0, NEW).then(() => other.sync());
    assert.ok((await readDuring(file.stream(0, size), async () => {})).equals(OLD));
  });

  it('begins with the unflushed writes of its own client', async () => {
    const { reader } = await scene();
    await using file = await reader.open();
    await file.write(0, NEW);
    assert.ok(NEW.equals(await reader.files.readFile('f')));
  });
});

describe('a file that changes while it is copied', () => {
  const GROWS: typeof CHANGES = {
    ...CHANGES,
    appends: async (file) => file.write((await file.stat()).size, bytes('more')),
  };
  for (const [name, change] of Object.entries(GROWS)) {
    for (const size of [SIZE, LARGE]) {
      it(`is copied in one version if a client ${name} its ${size} bytes`, async (t) => {
        const { reader, writer } = await scene(size);
        await using file = await writer.open();
        const versionAt = async (path: string) => {
          const { size, modified } = await reader.files.stat(path);
          const start = await buffer(reader.files.read(path, { end: SIZE }));
          return { size, modified, start: hash('sha1', start) };
        };
        const first = await versionAt('f');
        const { copyFrom } = OpenFile.prototype;
        const { mock } = t.mock.method(OpenFile.prototype, 'copyFrom');
        mock.mockImplementationOnce(async function (this: OpenFile, source, _start, end) {
          const before = await copyFrom.call(this, source, 0, MIB, 0);
          await change(file).then(() => file.sync());
          return before + (await copyFrom.call(this, source, MIB, end, MIB));
        });
        await reader.files.copy('f', 'copy', { preserve: true });
        // The first version of a large file is gone, so the copy begins again.
        assert.deepEqual(await versionAt('copy'), size === SIZE ? first : await versionAt('f'));
      });
    }
  }

  it('leaves the target alone if each version is gone too soon', async (t) => {
    const { reader, writer } = await scene(LARGE);
    await using file = await writer.open();
    t.mock.method(OpenFile.prototype, 'copyFrom', async () => {
      await file.write(0, bytes('new')).then(() => file.sync());
      return 0;
    });
    await assert.rejects(reader.files.copy('f', 'copy'), { code: 'EAGAIN' });
    assert.equal(await reader.files.exists('copy'), false);
  });
});
