import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { usableSettings } from '../../../src/admin/restore/usable-settings.ts';
import { TargetInUse } from '../../../src/backup/backup-error.ts';
import { idOf } from '../../../src/backup/repository.ts';
import { restore } from '../../../src/backup/restore.ts';
import { NO_SETTINGS, partsOf, readSettings } from '../../../src/backup/settings.ts';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { readClients } from '../../../src/core/namespace/client-shelves.ts';
import { withCredentials } from '../../../src/core/namespace/credentials.ts';
import { readRestoreStatus } from '../../../src/core/namespace/restoration.ts';
import type { RestoreRequest } from '../../../src/gen/ringfs/v1/admin.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { RestoreStage } from '../../../src/gen/ringfs/v1/restoration.ts';
import { SavedSettings } from '../../../src/gen/ringfs/v1/saved_settings.ts';
import { QuotaKind } from '../../../src/gen/ringfs/v1/usage.ts';
import { ClusterKey, formatClusterKey } from '../../../src/io/tls/cluster-key.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import { test } from '../../support/meta/backup-test.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const KEY_ID = 'a'.repeat(32);
const WHOLE = { path: '/' };
const wrapOf = (byte: number) =>
  ClusterKey.parse(formatClusterKey(new Uint8Array(32).fill(byte))).settingsWrap;
const clientOf = (name: string) =>
  withCredentials({ name, keyId: '', readOnly: false, added: { sec: 5, nsec: 0 } }, [
    { keyId: KEY_ID, label: 'token', isToken: true, added: { sec: 5, nsec: 0 } },
  ]);
const bytesOf = (settings: SavedSettings | undefined) =>
  Buffer.from(SavedSettings.encode(settings!).finish());

/** One setting of each kind. */
function settingsOf(directory: number, file: number): SavedSettings {
  const link = {
    id: '1'.repeat(16),
    maker: 'alice',
    keyId: KEY_ID,
    path: op.bytes('/f'),
    isDirectory: false,
  };
  return {
    clients: [{ ...clientOf('alice'), subtree: { ino: directory, path: '/src/a' } }],
    quotas: [{ kind: QuotaKind.DIRECTORY, id: directory, files: 9 }],
    retentions: [{ root: directory, path: '/src/a', keepSeconds: 600 }],
    schedules: [{ name: 'daily', root: directory, path: '/src/a', everySeconds: 86_400, keep: 2 }],
    services: [
      { name: 'alerts', version: 0, sealed: wrapOf(1).seal(op.bytes('secret')), state: EMPTY_BYTES },
    ],
    links: [{ ...link, ino: file, createdSec: 1, expiresSec: 0 }],
  };
}

describe('the settings in a backup', () => {
  const saving = (settings: SavedSettings) => ({ readSettings: async () => settings });

  test('are those of their own run, whatever their size, and outlast a prune', async (backups) => {
    const plain = await backups.create();
    assert.equal(await readSettings(await backups.open(), plain.backup), undefined);
    await backups.create(saving(settingsOf(2, 3)));
    const cluster = { name: 'c', replicas: 2, votersGoal: 5, keyFingerprint: 'f' };
    const many = {
      ...settingsOf(2, 3),
      cluster,
      clients: Array.from({ length: 250 }, (_, n) => clientOf(`c${n}`)),
    };
    await backups.create(saving(many));
    const { backup, sent } = await backups.create(saving(many));
    assert.equal(sent.blocks, 0);
    await backups.prune(1);
    assert.deepEqual(bytesOf(await readSettings(await backups.open(), backup)), bytesOf(many));
  });

  test('are verified, and the next backup heals them', async (backups) => {
    const settings = settingsOf(2, 3);
    const { backup } = await backups.create(saving(settings));
    const [, entry] = (await (await backups.open()).page(idOf(backup.page))).entries;
    await backups.rot(idOf(entry!.pages.at(-1)!));
    await assert.rejects(readSettings(await backups.open(), backup), /damaged/);
    assert.equal((await backups.verify()).damagedBlocks, 1);
    await backups.create(saving(settings));
    assert.deepEqual(bytesOf(await readSettings(await backups.open(), backup)), bytesOf(settings));
  });

  it('give a credential without an issuer the key of the backup', () => {
    const cluster = { name: 'a', replicas: 3, votersGoal: 0, keyFingerprint: 'then' };
    const [client] = usableSettings({ ...settingsOf(2, 3), cluster }, wrapOf(1)).settings.clients;
    assert.deepEqual([...new Set(client!.credentials!.all.map(({ issuer }) => issuer))], ['then']);
  });

  it('lose what needs the old key, if the cluster has another one', () => {
    const saved = settingsOf(2, 3);
    assert.deepEqual(usableSettings(saved, wrapOf(1)), { settings: saved, locked: [] });
    assert.deepEqual(usableSettings(saved, wrapOf(2)), {
      settings: { ...saved, services: [] },
      locked: ['alerts'],
    });
    const clients = [{ ...saved.clients[0]!, keyId: '', credentials: { all: [] } }];
    assert.deepEqual(usableSettings(saved, undefined).settings, {
      ...saved,
      clients,
      services: [],
      links: [],
    });
  });
});

describe('a restored cluster', () => {
  function restoredBeside({ site }: BackupSite) {
    const cluster = new MetaCluster({ members: 1, timers: site.cluster.timers, isRestored: true });
    const ask = async (request: RestoreRequest['ask']) =>
      (await cluster.leader!.server.restore({ ask: request })).result!;
    const advance = (stage: RestoreStage) =>
      ask({ $case: 'advance', value: { next: { stage, formerEpochs: [''], formerAddresses: [] } } });
    return {
      cluster,
      ask,
      advance,
      restorer: cluster.client('host:1:restore'),
      state: cluster.leader!.replica.state,
    };
  }

  async function fill(backups: BackupSite, meta: MetaClient, commitsLeft = Number.POSITIVE_INFINITY) {
    const repository = await backups.open();
    const commit: MetaService['commit'] = (ops, options) =>
      commitsLeft-- > 0 ? meta.commit(ops, options) : Promise.reject(new Error('killed'));
    const present = new Proxy(meta, {
      get(target, name) {
        const value = name === 'commit' ? commit : Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    const unused = { squash: undefined, sealing: undefined, signal: undefined, onDamage: undefined };
    const quiet = { put: async () => {}, onProgress: () => {}, owner: { uid: 0, gid: 0 }, trims: false };
    const root = await repository.rootOf((await backups.backups())[0]!);
    await restore({ ...unused, ...quiet, repository, present, keepsNumbers: true }, root, []);
  }

  test('keeps the numbers of all inodes, wherever the restore is killed', async (backups, site) => {
    // So many extents take several commits.
    const large = await site.ino('/src/b/g');
    for (let n = 1; n <= 40; n++) {
      await site.commit(op.write(large, [op.inline(n * 2 ** 26, 'x'.repeat(30_000))]));
    }
    await site.commit(op.link(large, await site.ino('/src'), 'hard'));
    await backups.create({ trims: false }, false, WHOLE);
    const facts = ({ ino, size, nlink, allocatedBytes, btimeSec }: Attr) => [
      ino,
      size,
      nlink,
      allocatedBytes,
      btimeSec,
    ];
    const sizes = new Set<number | undefined>();
    for (let commits = 0, isWhole = false; !isWhole; commits++) {
      const { restorer } = restoredBeside(backups);
      isWhole = await fill(backups, restorer, commits).then(
        () => true,
        (error) => error.message !== 'killed' && assert.fail(error),
      );
      sizes.add((await restorer.getattr(large).catch(() => undefined))?.size);
      await (isWhole ? assert.rejects(fill(backups, restorer), TargetInUse) : fill(backups, restorer));
      for (const path of ['/src', '/src/a', '/src/a/f', '/src/hard']) {
        const original = (await site.attr(path))!;
        assert.deepEqual(
          facts(await restorer.getattr(original.ino as Ino)),
          facts(original),
          `${path} ${commits}`,
        );
      }
    }
    assert.ok(sizes.size > 2, 'no run was killed within the file');
  });

  test('lets other clients wait until it is filled, and then imports nothing', async (backups) => {
    const { cluster, ask, advance, state } = restoredBeside(backups);
    const keyed = cluster.client('alice', { addresses: [await cluster.addressOfKey('alice', {})] });
    const others = [keyed, cluster.client('host:2:cli'), cluster.client('host:3:/mnt/a:restore')];
    await cluster.timers.sleep(5_000);
    assert.deepEqual(
      others.map((each) => each.stats().session),
      [0, 0, 0],
    );
    await advance(RestoreStage.HELD);
    for (const each of others) assert.equal((await each.getattr(ROOT_INO)).size, 0);
    await advance(RestoreStage.FILLING);
    assert.equal((await readRestoreStatus(state))?.restoration?.stage, RestoreStage.HELD);
    assert.equal((await ask({ $case: 'load', value: NO_SETTINGS })).$case, 'refused');
    const { body } = op.mkdir(ROOT_INO, 'd');
    const value = { ...body!.value, ino: 7, imported: { sec: 1, nsec: 0 } };
    await assert.rejects(others[1]!.commit([{ body: { ...body, value } as typeof body }]), /reserved/);
  });

  test('gets each setting once, names those without a directory, and holds its services', async (backups, site) => {
    await backups.create({ trims: false }, false, WHOLE);
    const { cluster, restorer, ask, advance, state } = restoredBeside(backups);
    await fill(backups, restorer);
    const settings = settingsOf(await site.ino('/src/a'), await site.ino('/src/a/f'));
    settings.links[0]!.expiresSec = cluster.timers.wallTime().sec + 600;
    const gone = { root: 999, path: '/gone', keepSeconds: 60 };
    for (const _ of [1, 2]) {
      const leftOut: string[] = [];
      for (const value of partsOf({ ...settings, retentions: [...settings.retentions, gone] })) {
        const answer = await ask({ $case: 'load', value });
        assert.ok(answer.$case === 'state');
        leftOut.push(...answer.value.leftOut);
      }
      assert.deepEqual(leftOut, ['the retention of /gone: the directory was removed']);
    }
    const answer = await ask({ $case: 'save', value: {} });
    assert.ok(answer.$case === 'state');
    const { clients } = await readClients(state);
    assert.deepEqual(bytesOf({ ...answer.value.saved!, cluster: undefined, clients }), bytesOf(settings));
    await advance(RestoreStage.HELD);
    await cluster.timers.sleep(5_000);
    assert.deepEqual(
      (await restorer.snapshots.list()).map(({ schedule }) => schedule),
      ['daily'],
    );
    assert.deepEqual((await readRestoreStatus(state))?.heldServices, ['alerts']);
    await advance(RestoreStage.TAKEN_OVER);
    assert.deepEqual((await readRestoreStatus(state))?.heldServices, []);
  });

  test('continues the backups of its original only after a take-over, and shuts that out', async (backups) => {
    await backups.create();
    const restored = (epoch: string) => ({ cluster: { identity: 'one', contentKey: '', epoch } });
    await assert.rejects(backups.create(restored('drill')), /may be a copy/);
    await backups.create({ ...restored('heir'), succeeds: [''] });
    await assert.rejects(backups.create({ ...restored('second heir'), succeeds: [''] }), /may be a copy/);
    await assert.rejects(backups.create(), /may be a copy/);
  });
});
