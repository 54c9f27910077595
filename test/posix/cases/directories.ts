import assert from 'node:assert/strict';
import { mkdir, opendir, readdir, readFile, rm, rmdir, stat, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { orLong } from '../../support/long.ts';
import { type PosixCase, rejectsWith } from '../posix-case.ts';
import { pythonCase } from '../python-case.ts';

const ENTRIES = orLong(1_300, 3_000);

async function makeFiles(dir: string, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, i) => `file-${i}-${'x'.repeat(i % 40)}`);
  for (let i = 0; i < count; i += 50) {
    await Promise.all(names.slice(i, i + 50).map((name) => writeFile(join(dir, name), '')));
  }
  return names.sort();
}

export const directoryCases: readonly PosixCase[] = [
  {
    name: 'mkdir and rmdir work, with the right errors',
    async run(dir) {
      await mkdir(join(dir, 'd'));
      assert.ok((await stat(join(dir, 'd'))).isDirectory());
      await rejectsWith('EEXIST', mkdir(join(dir, 'd')));
      await writeFile(join(dir, 'd', 'f'), '');
      await rejectsWith('ENOTEMPTY', rmdir(join(dir, 'd')));
      await rejectsWith('ENOTDIR', rmdir(join(dir, 'd', 'f')));
      await rejectsWith('ENOENT', mkdir(join(dir, 'no', 'd')));
      await unlink(join(dir, 'd', 'f'));
      await rmdir(join(dir, 'd'));
      await rejectsWith('ENOENT', stat(join(dir, 'd')));
      await rejectsWith('ENOENT', rmdir(join(dir, 'd')));
    },
  },
  {
    name: 'unlink refuses a directory',
    async run(dir) {
      await mkdir(join(dir, 'd'));
      await rejectsWith('EISDIR', unlink(join(dir, 'd')));
    },
  },
  {
    name: 'a directory with many entries is listed completely, without duplicates',
    async run(dir) {
      const names = await makeFiles(dir, ENTRIES);
      assert.deepEqual((await readdir(dir)).sort(), names);
      const types = await readdir(dir, { withFileTypes: true });
      assert.ok(types.every((entry) => entry.isFile()));
    },
  },
  {
    name: 'removing entries during a listing skips no remaining entry',
    async run(dir) {
      const names = await makeFiles(dir, 1000);
      const seen: string[] = [];
      for await (const entry of await opendir(dir, { bufferSize: 1 })) {
        seen.push(entry.name);
        if (seen.length % 2 === 0) await unlink(join(dir, entry.name));
      }
      assert.deepEqual([...seen].sort(), names);
      const kept = seen.filter((_, i) => i % 2 === 0);
      assert.deepEqual((await readdir(dir)).sort(), kept.sort());
    },
  },
  {
    name: 'a new listing shows the latest change',
    async run(dir) {
      await writeFile(join(dir, 'a'), '');
      assert.deepEqual(await readdir(dir), ['a']);
      await writeFile(join(dir, 'b'), '');
      assert.deepEqual((await readdir(dir)).sort(), ['a', 'b']);
      await unlink(join(dir, 'a'));
      assert.deepEqual(await readdir(dir), ['b']);
    },
  },
  {
    name: 'names can have 255 bytes, but not more',
    async run(dir) {
      const longest = 'n'.repeat(255);
      await writeFile(join(dir, longest), 'x');
      assert.deepEqual(await readdir(dir), [longest]);
      await rejectsWith('ENAMETOOLONG', writeFile(join(dir, `${longest}n`), 'x'));
      await rejectsWith('ENAMETOOLONG', stat(join(dir, 'm'.repeat(300))));
      await rejectsWith('ENAMETOOLONG', mkdir(join(dir, 'm'.repeat(256))));
    },
  },
  {
    name: 'names can have spaces, quotes, newlines and any letters',
    async run(dir) {
      const names = ['a b', '"q"', "it's", 'line\nend', '-rf', '日本語', 'Ünïcode', '😀', '...', '..a', '\\'];
      for (const name of names) await writeFile(join(dir, name), name);
      assert.deepEqual((await readdir(dir)).sort(), [...names].sort());
      for (const name of names) assert.equal(await readFile(join(dir, name), 'utf8'), name);
    },
  },
  {
    name: 'names need not be UTF-8',
    needs: ['binary-names'],
    async run(dir) {
      const name = Buffer.from([0x66, 0xff, 0xfe, 0x80, 0x01]);
      const path = Buffer.concat([Buffer.from(`${dir}/`), name]);
      await writeFile(path, 'x');
      assert.deepEqual(await readdir(dir, { encoding: 'buffer' }), [name]);
      assert.equal(await readFile(path, 'utf8'), 'x');
      await unlink(path);
      assert.deepEqual(await readdir(dir), []);
    },
  },
  {
    name: 'nlink counts subdirectories',
    async run(dir) {
      await mkdir(join(dir, 'd'));
      // Some file systems do not count subdirectories and report 1. RingFS counts them.
      const base = (await stat(join(dir, 'd'))).nlink;
      if (base === 1) return;
      assert.equal(base, 2);
      await mkdir(join(dir, 'd', 'a'));
      await mkdir(join(dir, 'd', 'b'));
      await writeFile(join(dir, 'd', 'f'), '');
      assert.equal((await stat(join(dir, 'd'))).nlink, 4);
      await rmdir(join(dir, 'd', 'a'));
      assert.equal((await stat(join(dir, 'd'))).nlink, 3);
    },
  },
  {
    name: 'a deep tree can be created, walked and removed',
    async run(dir) {
      const deep = join(dir, ...Array.from({ length: 60 }, (_, i) => `level${i}`));
      await mkdir(deep, { recursive: true });
      await writeFile(join(deep, 'leaf'), 'leaf');
      assert.equal(await readFile(join(deep, 'leaf'), 'utf8'), 'leaf');
      await rm(join(dir, 'level0'), { recursive: true });
      assert.deepEqual(await readdir(dir), []);
    },
  },
  {
    name: '. and .. refer to the right directories',
    async run(dir) {
      await mkdir(join(dir, 'd', 'e'), { recursive: true });
      const ino = (await stat(join(dir, 'd'))).ino;
      assert.equal((await stat(`${dir}/d/e/..`)).ino, ino);
      assert.equal((await stat(`${dir}/d/.`)).ino, ino);
    },
  },
  pythonCase(
    'a listing ends although each entry is renamed when it is read, and has every other entry once',
    `
for count in 3, 700:
    os.mkdir("d")
    for i in range(count):
        write_file("d/%04d" % i, b"")
        write_file("d/%04d-stays" % i, b"")
    seen, renamed = [], 0
    with os.scandir("d") as entries:
        for entry in entries:
            seen.append(entry.name)
            if entry.name.endswith("-stays"): continue
            os.rename(entry.path, entry.path + ".bak")
            renamed += 1
            assert renamed <= 3 * count, entry.name
    assert renamed >= count
    assert sorted(n for n in seen if n.endswith("-stays")) == ["%04d-stays" % i for i in range(count)]
    for name in os.listdir("d"): os.unlink("d/" + name)
    os.rmdir("d")
`,
  ),
  pythonCase(
    'a listing ends although a file is created for each entry that is read',
    `
for i in range(500): write_file("%04d" % i, b"")
made = 0
with os.scandir(".") as entries:
    for entry in entries:
        write_file(entry.name + "+", b"")
        made += 1
        assert made <= 2000
assert made >= 500
`,
  ),
  pythonCase(
    'a directory position stays valid after a return to the start',
    `
import struct
for i in range(60): write_file("%s%02d" % ("n" * 200, i), b"")
fd = os.open(".", os.O_RDONLY | os.O_DIRECTORY)
buffer = ctypes.create_string_buffer(280) # for one entry
getdents64 = 217 if os.uname().machine == "x86_64" else 61
def entry():
    assert libc.syscall(getdents64, fd, buffer, 280) > 0
    _, position, length, _ = struct.unpack_from("QqHB", buffer.raw)
    return position, buffer.raw[19:length].split(b"\\0")[0]
told = []
for _ in range(50):
    position, _ = entry()
    os.lseek(fd, position, os.SEEK_SET)
    told.append(position)
_, wanted = entry()
os.lseek(fd, 0, os.SEEK_SET)
entry()
os.lseek(fd, told[-1], os.SEEK_SET)
assert entry()[1] == wanted
`,
  ),
];
