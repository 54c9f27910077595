import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES, fromHex } from '../../../../src/base/bytes.ts';
import { F_WRLCK } from '../../../../src/base/posix.ts';
import { JUDGED_BY } from '../../../../src/core/rules/permissions/requests.ts';
import { MetaReply, type ReadAt } from '../../../../src/gen/ringfs/v1/meta.ts';
import type { SetLock } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { QuotaKind } from '../../../../src/gen/ringfs/v1/usage.ts';
import { proposeCommand } from '../../../../src/server/meta/replica/propose.ts';
import type { RequestBody } from '../../../../src/server/meta/requests/context.ts';
import { ALICE, BOB, HomesScene, MACHINE, PERSON } from '../../../support/meta/homes-scene.ts';
import { turn } from '../../../support/meta/meta-server-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

type Read = NonNullable<ReadAt['read']>;

const NAME = op.bytes('user.a');

const chunks = (ino: number, nextFiles: number[] = []): Read => ({
  $case: 'getChunks',
  value: { ino, first: 0, count: 1, nextFiles },
});
const lookup = (parent: number, name: string, entriesSince?: number): Read => ({
  $case: 'lookup',
  value: { parent, name: op.bytes(name), entriesSince },
});
const list = (ino: number): Read => ({
  $case: 'readDir',
  value: { ino, after: EMPTY_BYTES, limit: 0, withAttrs: true },
});

const readsOf = (dir: number, file: number): Read[] => [
  lookup(dir, 'secret'),
  list(dir),
  chunks(file),
  { $case: 'getAttr', value: { ino: file } },
  { $case: 'getXattr', value: { ino: file, name: NAME } },
  { $case: 'listXattr', value: { ino: file } },
];

const questionsOf = (dir: number, file: number): RequestBody[] => [
  { $case: 'getLock', value: { wanted: op.lockAll(file, F_WRLCK).body!.value as SetLock } },
  { $case: 'listUsage', value: { kind: QuotaKind.DIRECTORY, ino: dir, after: EMPTY_BYTES, flush: false } },
  { $case: 'listQuotas', value: { of: { kind: QuotaKind.DIRECTORY, id: dir }, after: undefined } },
  { $case: 'wantCredit', value: { ino: dir, uid: ALICE, gid: ALICE, bytes: 1, files: 1 } },
  { $case: 'statFs', value: { place: { ino: dir, uid: ALICE, gid: ALICE } } },
  { $case: 'pathSettings', value: { question: { $case: 'find', value: { ino: dir } } } },
];

async function sent(scene: HomesScene, body: RequestBody): Promise<Buffer> {
  return Buffer.from(MetaReply.encode({ id: 0, body: await scene.liar.call(body) }).finish());
}

/** Takes a snapshot, and returns what turns a read into one of that snapshot. */
async function snapshot({ root }: HomesScene): Promise<(read: Read) => RequestBody> {
  const take = { name: 'then', path: '/', request: new Uint8Array(16), strict: false };
  const value = { change: { $case: 'take', value: take } } as const;
  const { moment } = (await root.ask({ $case: 'changeSnapshots', value }, 'changeSnapshots')).snapshot!;
  return (read) => ({ $case: 'readAt', value: { name: 'then', moment, read } });
}

it('each kind of request that names an inode has a case here', () => {
  const kinds = new Set([...readsOf(1, 1), ...questionsOf(1, 1)].map(({ $case }) => $case)).add('getXattrs');
  const judged = Object.entries(JUDGED_BY).filter(([, rule]) => rule !== 'free' && rule !== 'handler');
  assert.deepEqual([...kinds].sort(), judged.map(([kind]) => kind).sort());
});

for (const [kind, rights, other] of [
  ['a person', PERSON, BOB] as const,
  ['a machine', MACHINE, 0] as const,
]) {
  const withSecret = async (top: number, mode: number, fileMode: number) => {
    const scene = await HomesScene.with(rights);
    await scene.make('top/', top, other);
    const dir = await scene.make('top/dir/', mode, other);
    const file = await scene.make('top/dir/secret', fileMode, other);
    await scene.root.commit([op.setXattr(file, 'user.a', op.bytes('secret'))]);
    return { scene, dir, file };
  };

  describe(`the reads of ${kind}`, () => {
    for (const [top, expected] of [[0o700, 'EACCES'] as const, [0o711, 'ok'] as const]) {
      it(`give ${expected} below a directory of mode ${top.toString(8)}, now and in the past`, async () => {
        const { scene, dir, file } = await withSecret(top, 0o755, 0o644);
        const then = await snapshot(scene);
        const reads = readsOf(dir, file);
        for (const body of [...reads, ...reads.map(then), ...questionsOf(dir, file)]) {
          assert.equal(await scene.ask(body), expected, JSON.stringify(body));
        }
        const usage = await scene.liar.ask(
          { $case: 'getUsage', value: { inos: [dir], flush: false } },
          'getUsage',
        );
        assert.equal(usage.usages[0]?.files, expected === 'ok' ? 1 : 0);
      });
    }

    it('bring no content and no value of a private file, however they ask', async () => {
      const { scene, dir, file } = await withSecret(0o755, 0o755, 0o622);
      const open = await scene.make('top/dir/open', 0o644, other);
      const then = await snapshot(scene);
      const reads: Read[] = [
        chunks(file),
        chunks(open, [file]),
        { $case: 'getXattr', value: { ino: file, name: NAME } },
        { $case: 'getXattrs', value: { inos: [open, file], name: NAME } },
        { $case: 'listXattr', value: { ino: file } },
      ];
      for (const body of [...reads, ...reads.map(then)]) {
        assert.ok(!(await sent(scene, body)).includes('secret'), JSON.stringify(body));
      }
      assert.equal(
        await scene.ask({ $case: 'getXattr', value: { ino: file, name: op.bytes('user.b') } }),
        'EACCES',
      );
      assert.equal(await scene.ask(lookup(dir, 'secret')), 'ok');
      await scene.root.commit([op.setAttr(file, { mode: 0o711 })]);
      assert.ok((await sent(scene, chunks(open, [file]))).includes('secret'), 'a program is read to run it');
    });

    it('tell no name without the right to list, and no attributes without the right to search', async () => {
      const { scene, dir, file } = await withSecret(0o755, 0o711, 0o644);
      const { dataVersion } = await scene.attr(dir);
      await scene.make('top/dir/hidden', 0o644, other);
      const getAttr: Read = { $case: 'getAttr', value: { ino: dir, entriesSince: dataVersion } };
      for (const body of [list(dir), lookup(dir, 'secret', dataVersion), getAttr]) {
        assert.ok(!(await sent(scene, body)).includes('hidden'), body.$case);
      }
      await scene.root.commit([op.setAttr(dir, { mode: 0o744 })]);
      const { entries } = await scene.liar.ask(list(dir), 'readDir');
      assert.deepEqual(
        entries.map(({ attr }) => attr),
        [undefined, undefined],
      );
      await scene.root.commit([op.link(file, dir, 'again'), op.link(file, scene.ino('top'), 'outside')]);
      assert.equal(await scene.ask(chunks(file)), 'ok', 'one name within reach is enough');
      await scene.root.commit([op.unlink(scene.ino('top'), 'outside')]);
      const value = { ino: dir, next: { inos: [file] } };
      assert.deepEqual((await scene.liar.ask({ $case: 'getAttr', value }, 'getAttr')).next?.attrs, []);
    });

    it('follow a chmod and a move of a directory above, also in a snapshot', async () => {
      for (const change of ['chmod', 'move']) {
        const { scene, file } = await withSecret(0o755, 0o755, 0o644);
        const [top, closed] = [scene.ino('top'), await scene.make('closed/', 0o700, other)];
        const then = await snapshot(scene);
        const outcomes = async () => [await scene.ask(chunks(file)), await scene.ask(then(chunks(file)))];
        assert.deepEqual(await outcomes(), ['ok', 'ok']);
        const closing =
          change === 'move' ? op.rename(1, 'top', closed, 'top') : op.setAttr(top, { mode: 0o700 });
        await scene.root.commit([closing]);
        assert.deepEqual(await outcomes(), ['EACCES', 'EACCES'], change);
      }
    });

    it('reach an open file after its removal only through its last directory', async () => {
      for (const [mode, expected] of [[0o700, 'EACCES'] as const, [0o755, 'ok'] as const]) {
        const { scene, dir, file } = await withSecret(0o755, mode, 0o644);
        scene.liar.openInodes = new Set([file]);
        await scene.ask(chunks(file));
        await scene.root.commit([op.unlink(dir, 'secret'), op.rmdir(scene.ino('top'), 'dir')]);
        await proposeCommand(scene.fixture.replica, {
          $case: 'reapOrphans',
          value: { inos: [dir], chunksMax: 1 },
        });
        assert.equal(await scene.ask(chunks(file)), expected);
      }
    });

    it('name a pack only if the key may read all of it', async () => {
      for (const fate of ['open', 'private', 'replaced']) {
        const { scene, file } = await withSecret(0o755, 0o755, fate === 'private' ? 0o600 : 0o644);
        const own = await scene.make('own', 0o600, ALICE);
        const blockId = fromHex(await scene.fixture.blocks.put(op.bytes('secretpublic')));
        const part = (at: number) => [{ ...op.packed(0, 6, '', at, 12), blockId }];
        await scene.root.commit([op.write(file, part(0)), op.write(own, part(6))]);
        if (fate === 'replaced') {
          await scene.root.commit([op.truncate(file, 0), op.copyRange(own, 0, own, 6, 6)]);
        }
        const answer = await sent(scene, chunks(own));
        assert.equal(answer.includes(Buffer.from(blockId)), fate === 'open', fate);
        assert.equal(answer.includes('public'), fate !== 'open', fate);
      }
    });

    it('get no delegation and no settings of a directory that the key may not change', async () => {
      const { scene, dir } = await withSecret(0o755, 0o755, 0o644);
      const home = await scene.make('home/', 0o700, ALICE);
      const handOver = { top: home, aside: dir, moment: 0, made: { inos: [], time: { sec: 1, nsec: 0 } } };
      const question = { $case: 'handOver', value: handOver } as const;
      assert.equal(await scene.ask({ $case: 'pathSettings', value: { question } }), 'EACCES');
      await scene.root.call({ $case: 'goodbye', value: {} });
      const mount = await scene.fixture.clientWith(rights, { worksAhead: true });
      await mount.call({
        $case: 'wantDelegation',
        value: { ino: home, changesEntries: false, inos: [dir, home] },
      });
      await turn();
      assert.deepEqual(mount.delegated, [home]);
    });

    it('cost no further barrier', async () => {
      const { scene, dir, file } = await withSecret(0o755, 0o755, 0o666);
      let barriers = 0;
      scene.fixture.replica.barrier = () => Promise.resolve(void barriers++);
      const reads = readsOf(dir, file);
      for (const body of reads) await scene.ask(body);
      assert.equal(await scene.commit(op.truncate(file, 0)), 'ok');
      assert.equal(barriers, reads.length);
    });
  });
}

it('a person learns no usage of a closed directory with a quota, and its room only in a drop box', async () => {
  const cases = [
    [0o700, 'EACCES', 0, undefined],
    [0o711, 'EACCES', 0, undefined],
    [0o733, 'EACCES', 0, [0, 9]],
    [0o755, 'ok', 1, [1, 9]],
  ] as const;
  for (const [mode, ...wanted] of cases) {
    const scene = await HomesScene.with(PERSON);
    const id = await scene.make('bob/', mode, BOB);
    await scene.make('bob/file', 0o644, BOB);
    const target = { kind: QuotaKind.DIRECTORY, id };
    await scene.root.ask(
      { $case: 'changeQuota', value: { target, files: { value: 10 }, force: false } },
      'changeQuota',
    );
    const own = await scene.ask({ $case: 'listQuotas', value: { of: target } });
    const { quotas } = await scene.liar.ask({ $case: 'listQuotas', value: {} }, 'listQuotas');
    const place = { ino: id, uid: ALICE, gid: ALICE };
    const { inodes, inodesFree = 100 } = await scene.liar.ask(
      { $case: 'statFs', value: { place } },
      'statFs',
    );
    assert.deepEqual([own, quotas.length, inodesFree > 10 ? undefined : [inodes, inodesFree]], wanted);
  }
});
