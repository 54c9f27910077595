import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EncryptedStore } from '../../../src/backup/encrypted-store.ts';
import { readManifests } from '../../../src/backup/manifests.ts';
import { claim, readMarker, unclaim, withPassword } from '../../../src/backup/marker.ts';
import { repair } from '../../../src/backup/repair.ts';
import { Repository } from '../../../src/backup/repository.ts';
import { verify } from '../../../src/backup/verify.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { checkScheduledFolder } from '../../../src/cli/commands/backup/scheduled-folder.ts';
import { named, test } from '../../support/meta/backup-test.ts';
import { MemoryObjectStore } from '../../support/objects/memory-object-store.ts';

const PASSWORD = 'correct horse battery';
const random = seededRandom(1);

describe('a place with a password', () => {
  it('gives each range of an object, and has another key stream for each name', async () => {
    const inner = new MemoryObjectStore();
    const store = await EncryptedStore.over(inner, PASSWORD, '00');
    const bytes = random.bytes(5_000);
    for (const name of ['data/00/a', 'data/00/b']) await store.put(name, bytes);
    assert.notDeepEqual(await inner.get('data/00/a'), await inner.get('data/00/b'));
    for (const offset of [0, 1, 15, 16, 17, 4_095, 4_096, 4_990, 5_000]) {
      const part = await store.get('data/00/a', { offset, length: 33 });
      assert.deepEqual([...part!], [...bytes.subarray(offset, offset + 33)]);
    }
  });

  test('shows no content and no path, and is pruned, repaired and verified', async (backups) => {
    const store = await withPassword(backups.store, PASSWORD, random);
    await backups.create({ store });
    await backups.create({ store });
    const stored = Buffer.concat([...backups.store.objects.values()]);
    for (const plain of ['RFSB', '/src', Buffer.from([...backups.ring.values()][0]!.data.subarray(0, 16))]) {
      assert.ok(!stored.includes(plain));
    }
    assert.equal((await backups.prune(1, { store })).removed.length, 1);
    await backups.store.delete(named(backups, 'index/'));
    const components = backups.components({ store });
    assert.equal((await repair(components, false)).lostBlocks, 0);
    const damage = async () => {
      const repository = await Repository.open(backups.components({ store }), components.marker, undefined);
      const options = { fast: false, onProgress: () => undefined };
      return (await verify(repository, (await readManifests(store)).backups, options)).damagedBlocks;
    };
    assert.equal(await damage(), 0);
    backups.store.objects.get(named(backups, 'data/')[0]!)![20]! ^= 1;
    assert.equal(await damage(), 1);

    await assert.rejects(backups.create(), /these backups have a password/);
    await assert.rejects(
      readMarker(await withPassword(backups.store, 'wrong', random)),
      /the password is wrong/,
    );
    const { objects } = backups.store;
    assert.deepEqual(objects.get('ringfs-backup.copy.json'), objects.get('ringfs-backup.json'));
    assert.match(Buffer.from(objects.get('ringfs-backup.json')!).toString(), /^{"format":2,/);
  });

  test('is a new one, and the password is not short', async (backups) => {
    await assert.rejects(withPassword(backups.store, 'short', random), /at least 12 characters/);
    await backups.create();
    const store = await withPassword(backups.store, PASSWORD, random);
    await assert.rejects(backups.create({ store }), /these backups have no password/);
  });
});

describe('a place for a schedule', () => {
  it('lies on no RingFS mount', () => {
    const mounts = '1 0 8:1 / / rw - ext4 /dev/sda rw\n2 1 0:50 / /absent/tree rw - fuse.ringfs a:1 rw\n';
    assert.throws(() => checkScheduledFolder('/absent/tree/backups', mounts), /RingFS mount \/absent\/tree/);
    checkScheduledFolder('/absent/treehouse', mounts);
  });

  test('is given back only while it has no backup', async (backups) => {
    const store = await withPassword(backups.store, PASSWORD, random);
    await claim(store, { identity: 'one', contentKey: '' }, false);
    await unclaim(store);
    assert.equal(backups.store.objects.size, 0);
    await backups.create();
    await unclaim(backups.store);
    assert.ok(await readMarker(backups.store));
  });
});

describe('the parts of a verification', () => {
  test('read each bundle once, and name the damage of any part from then on', async (backups) => {
    const { backup } = await backups.create();
    const parts = async () => {
      const found = [];
      for (const number of [1, 2, 3]) {
        const options = { fast: false, part: { number, parts: 3 }, onProgress: () => undefined };
        found.push(await verify(await backups.open(), [backup], options));
      }
      return found;
    };
    const bytes = (await parts()).map((each) => each.bytes).sort((a, b) => a - b);
    assert.deepEqual(bytes, [0, 0, (await backups.verify()).bytes]);
    await backups.rot([...backups.ring.keys()][0]!);
    await parts();
    assert.deepEqual(
      (await parts()).map(({ damagedBlocks }) => damagedBlocks),
      [1, 1, 1],
    );
  });
});
