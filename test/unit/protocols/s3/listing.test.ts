import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { compareBytes } from '../../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { isDirectory, S_IFREG } from '../../../../src/base/posix.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { type KeyQuery, keyAfter, listKeys } from '../../../../src/protocols/s3/listing/list-keys.ts';
import { bytes, Cluster, type Mount, ROOT, text } from '../../../support/mount/vfs-fixture.ts';

/** Names whose order changes when a slash follows them. */
const name = fc.constantFrom('a', 'a-', 'a--', 'a-b', 'a.', 'a0', 'ab', 'b', '-', 'é');
const path = fc.array(name, { minLength: 1, maxLength: 3 });
const part = fc.string({ unit: fc.constantFrom('a', '-', '.', '0', 'b', '/', 'é'), maxLength: 5 });

const inOrder = (a: string, b: string): number => compareBytes(bytes(a), bytes(b));

/** Creates files, and directories on the way. Returns the keys: files and empty directories. */
async function plant(
  { meta, vfs }: Mount,
  bucket: Ino,
  paths: readonly { readonly names: string[]; readonly directory: boolean }[],
): Promise<string[]> {
  const made = new Set<string>();
  for (const { names, directory } of paths) {
    let parent = bucket;
    let key = '';
    for (const [depth, each] of names.entries()) {
      const found = await meta.lookup(parent, bytes(each));
      const inner = directory || depth < names.length - 1;
      const make = (): Promise<Attr> =>
        inner
          ? vfs.mkdir(ROOT, parent, bytes(each), 0o755)
          : vfs.mknod(ROOT, parent, bytes(each), S_IFREG | 0o644, 0);
      const attr = found ?? (await make());
      key += isDirectory(attr) ? `${each}/` : each;
      made.add(key);
      if (!isDirectory(attr)) break;
      parent = attr.ino as Ino;
    }
  }
  const all = [...made];
  return all.filter(
    (key) => !key.endsWith('/') || !all.some((other) => other !== key && other.startsWith(key)),
  );
}

/** What S3 promises, from the list of all keys. */
function expected(keys: readonly string[], prefix: string, delimiter: string, startAfter: string): string[] {
  const items = keys
    .filter((key) => key.startsWith(prefix))
    .map((key) => {
      const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
      return at < 0 ? key : key.slice(0, at + delimiter.length);
    });
  return [...new Set(items)].filter((item) => inOrder(item, startAfter) > 0).sort(inOrder);
}

test('pages of any size list the keys in byte order, as S3 does', async () => {
  const cluster = new Cluster();
  const mount = cluster.mount();
  let buckets = 0;
  const tree = fc.array(fc.record({ names: path, directory: fc.boolean() }), { maxLength: 12 });
  const query = fc.record({
    prefix: part,
    delimiter: fc.constantFrom('', '/', '-', 'a', '-/'),
    startAfter: part,
    itemsMax: fc.integer({ min: 1, max: 5 }),
  });
  await fc.assert(
    fc.asyncProperty(tree, fc.array(query, { minLength: 5, maxLength: 10 }), async (paths, queries) => {
      const bucket = await mount.vfs.mkdir(ROOT, ROOT_INO, bytes(`bucket${buckets++}`), 0o755);
      const keys = await plant(mount, bucket.ino as Ino, paths);
      const current = await mount.meta.getattr(bucket.ino as Ino);
      for (const { prefix, delimiter, startAfter, itemsMax } of queries) {
        const found: string[] = [];
        let from: Uint8Array | undefined =
          startAfter === '' ? new Uint8Array(0) : keyAfter(bytes(startAfter));
        while (from !== undefined) {
          const asked: KeyQuery = { prefix: bytes(prefix), delimiter: bytes(delimiter), from, itemsMax };
          const page = await listKeys(mount.meta, current, asked);
          assert.ok(
            page.items.length <= itemsMax && (page.next === undefined || page.items.length === itemsMax),
          );
          found.push(...page.items.map(({ key }) => text(key)));
          from = page.next;
        }
        assert.deepEqual(found, expected(keys, prefix, delimiter, startAfter));
      }
    }),
    { numRuns: 100 },
  );
});

test('a page reads only the entries that it lists', async () => {
  const cluster = new Cluster();
  const { vfs, meta } = cluster.mount();
  const bucket = await vfs.mkdir(ROOT, ROOT_INO, bytes('large'), 0o755);
  for (let i = 0; i < 3_000; i++) await vfs.mknod(ROOT, bucket.ino as Ino, bytes(`file-${i}`), 0o100644, 0);
  const current = await meta.getattr(bucket.ino as Ino);
  let entries = 0;
  const counting = new Proxy(meta, {
    get: (target, property) => {
      if (property !== 'readdir') return Reflect.get(target, property).bind(target);
      return async (...args: Parameters<typeof meta.readdir>) => {
        const page = await target.readdir(...args);
        entries += page.entries.length;
        return page;
      };
    },
  });
  const none = new Uint8Array(0);
  let pages = 0;
  for (let from: Uint8Array | undefined = none; from !== undefined; pages++) {
    const page = await listKeys(counting, current, { prefix: none, delimiter: none, from, itemsMax: 100 });
    from = page.next;
  }
  assert.equal(pages, 30);
  assert.ok(entries <= 3_000 + 30, `${entries} entries were read`);
});
