import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { ExplicitDelegations } from '../../../src/client/meta/write-behind/rights/explicit-delegations.ts';
import { HeldDelegations } from '../../../src/client/meta/write-behind/rights/held-delegations.ts';
import { IMPLICIT_DELEGATIONS_MAX } from '../../../src/client/meta/write-behind/rights/implicit-delegations.ts';
import { CommitContext } from '../../../src/core/namespace/context.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { HOLDER_MISTAKES } from '../../support/meta/holder-mistakes.ts';
import { type ClientChoices, MetaCluster } from '../../support/meta/meta-cluster.ts';
import { plantParts, UNNOTICED_MOVES } from '../../support/meta/planted-parts.ts';
import { slowBatches } from '../../support/meta/slow-batches.ts';
import {
  bytes,
  link,
  mkdir,
  mkfile,
  rename,
  truncate,
  unlink,
} from '../../support/namespace/namespace-ops.ts';

/** An owner that works ahead, and a visitor that waits for the cluster and makes the old tree. */
class Scene {
  readonly cluster = new MetaCluster();
  owner!: MetaClient;
  visitor!: MetaClient;

  static async open(owner?: ClientChoices): Promise<Scene> {
    const scene = new Scene();
    scene.owner = await scene.cluster.leased('owner', { worksAhead: true, ...owner });
    scene.visitor = await scene.cluster.leased('visitor');
    return scene;
  }

  wait<T>(work: Promise<T>): Promise<T> {
    return this.cluster.timers.resolve(work);
  }

  async commit(op: Op, client = this.owner): Promise<Ino> {
    return (await this.wait(client.commit([op]))).results[0]!.ino as Ino;
  }

  /** A directory that no client has a delegation or a lease for. */
  async old(parent: Ino, name: string, fill?: (directory: Ino) => Op[]): Promise<Ino> {
    const maker = await this.cluster.leased('maker');
    const directory = await this.commit(mkdir(parent, name), maker);
    for (const op of fill?.(directory) ?? []) await this.commit(op, maker);
    await this.wait(maker.close());
    return directory;
  }

  /** The client earns the delegation of the directory, and knows its entries. */
  async earn(directory: Ino, client = this.owner): Promise<Ino> {
    await this.commit(mkfile(directory, 'earned'), client);
    await this.cluster.timers.advance(50);
    await this.list(directory, client);
    return directory;
  }

  async list(directory: Ino, client = this.owner): Promise<void> {
    await this.wait(client.readdir(directory, bytes(''), 1000, true));
  }

  /** As the kernel does it: looks both names up first. */
  async move(parent: Ino, name: string, newParent: Ino, client = this.owner): Promise<void> {
    for (const directory of [parent, newParent]) await this.wait(client.lookup(directory, bytes(name)));
    await this.commit(rename(parent, name, newParent, name), client);
  }

  /** The number of commits of the owner that the cluster has decided during `work`. */
  async decided(work: () => Promise<void>): Promise<number> {
    const count = (): number => this.owner.stats().commits - this.owner.stats().changesAhead;
    const before = count();
    await work();
    return count() - before;
  }

  async size(ino: Ino): Promise<number> {
    return (await this.wait(this.visitor.getattr(ino))).size;
  }

  async close(...others: MetaClient[]): Promise<void> {
    for (const client of [this.owner, ...others]) {
      await this.wait(client.durable());
      assert.deepEqual([client.stats().changesLost, client.stats().conflicts], [0, 0], 'losses');
    }
    await this.wait(Promise.all([this.owner, this.visitor, ...others].map((client) => client.close())));
  }
}

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);

/** A new directory moves below a delegation that is younger than it, and changes there. */
async function changeMovedDirectory(owner?: ClientChoices): Promise<{ scene: Scene; to: Ino; moved: Ino }> {
  const scene = await Scene.open(owner);
  const [from, to] = [await scene.old(ROOT_INO, 'from'), await scene.old(ROOT_INO, 'to')];
  await scene.earn(from);
  const moved = await scene.commit(mkdir(from, 'new'));
  await scene.wait(scene.owner.durable());
  await scene.move(from, 'new', await scene.earn(to));
  await scene.wait(scene.owner.durable());
  assert.equal(await scene.decided(async () => void (await scene.commit(mkfile(moved, 'a')))), 0);
  return { scene, to, moved };
}

async function readMovedByHandle(): Promise<void> {
  const { scene, moved } = await changeMovedDirectory();
  assert.equal(await scene.size(moved), 1, 'stale');
  await scene.close();
}

async function readMovedByPath(owner?: ClientChoices): Promise<void> {
  const { scene, to, moved } = await changeMovedDirectory(owner);
  await scene.commit(mkfile(to, 'of the visitor'), scene.visitor);
  await scene.wait(scene.visitor.lookup(to, bytes('new')));
  await scene.commit(mkfile(moved, 'b'));
  assert.equal(await scene.size(moved), 2, 'stale');
  await scene.close();
}

/** The owner moves a tree below a directory of which another mount has the parent. */
async function moveBelowAnother(): Promise<{ scene: Scene; other: MetaClient; top: Ino; inner: Ino }> {
  const scene = await Scene.open();
  const other = await scene.cluster.leased('other', { worksAhead: true });
  const [from, top] = [await scene.old(ROOT_INO, 'from'), await scene.old(ROOT_INO, 'top')];
  const middle = await scene.old(top, 'middle');
  const to = await scene.old(middle, 'to');
  const tree = await scene.old(from, 'tree');
  const inner = await scene.old(tree, 'inner');
  for (const directory of [from, tree, to]) await scene.earn(directory);
  for (const ino of [ROOT_INO, top, middle]) await scene.wait(scene.owner.getattr(ino));
  await scene.earn(inner, other);
  assert.equal(await scene.decided(() => scene.move(from, 'tree', to)), 0);
  await scene.earn(top, other);
  assert.equal(scene.owner.stats().changesPending, 1);
  return { scene, other, top, inner };
}

/** The rename of a file waits for a recall. Meanwhile a covered directory takes the file's name. */
async function overtakeRename(overtaking: (from: Ino) => Op[], owner?: ClientChoices): Promise<void> {
  const scene = await Scene.open(owner);
  const other = await scene.cluster.leased('other', { worksAhead: true });
  const [from, to] = [await scene.old(ROOT_INO, 'from'), await scene.old(ROOT_INO, 'to')];
  await scene.earn(to, other);
  const covered = await scene.commit(mkdir(await scene.earn(from), 'new'));
  const moving = scene.owner.commit([rename(from, 'earned', to, 'moved')]);
  await scene.cluster.timers.advance(0);
  await scene.wait(Promise.all([moving, scene.owner.commit(overtaking(from))]));
  assert.equal((await scene.wait(scene.owner.getattr(covered))).parent, to);
  assert.equal(scene.owner.mayKeepNames(covered), false, 'still covered');
  await scene.close(other);
}

describe('a directory loses its cover if a queued rename moves it in place of a file', () => {
  for (const [what, ops] of Object.entries({
    'an exchange': (from: Ino) => [rename(from, 'earned', from, 'new', RENAME_EXCHANGE)],
    'an unlink and a rename': (from: Ino) => [unlink(from, 'earned'), rename(from, 'new', from, 'earned')],
  })) {
    it(`after ${what}`, async () => {
      await overtakeRename(ops);
      await assert.rejects(overtakeRename(ops, HOLDER_MISTAKES['ignore-queued-renames']), /still covered/);
    });
  }
});

describe('covers', () => {
  const NUMBER = 2 ** 40;

  it('are forgotten after their delegation, while another one lasts', () => {
    const delegations = new HeldDelegations(new ExplicitDelegations());
    delegations.explicit.granted(
      'directories',
      [2, 3].map((ino) => ({ ino, epoch: 1 })),
    );
    for (let i = 1; i < IMPLICIT_DELEGATIONS_MAX; i++) delegations.created(NUMBER + i, 2);
    delegations.end([2], 'return');
    delegations.created(NUMBER, 3);
    assert.deepEqual([delegations.crowded(), delegations.implicitCount], [[], 1]);
  });

  it('end with their delegation when they are too many', async () => {
    class Crowded extends HeldDelegations {
      override created(directory: number, parent: number): void {
        for (let i = 0; i < IMPLICIT_DELEGATIONS_MAX; i++) {
          super.created(i === 0 ? directory : NUMBER + i, parent);
        }
      }
    }
    const scene = await Scene.open({ parts: { HeldDelegations: Crowded } });
    const top = await scene.earn(await scene.old(ROOT_INO, 'top'));
    const made = await scene.commit(mkdir(top, 'last'));
    assert.equal(scene.owner.stats().delegations, 0);
    await scene.commit(mkfile(made, 'file'));
    assert.equal(await scene.size(made), 1);
    await scene.close();
  });
});

describe('moves of directories', () => {
  it('stay ahead between two directories, of which the target was never changed', async () => {
    const scene = await Scene.open();
    const [from, to] = [await scene.old(ROOT_INO, 'from'), await scene.old(ROOT_INO, 'to')];
    await scene.earn(from);
    for (const name of names(50)) await scene.commit(mkdir(await scene.commit(mkdir(from, name)), 'below'));
    for (const ino of [ROOT_INO, to]) await scene.wait(scene.owner.getattr(ino));
    const decided = await scene.decided(async () => {
      for (const name of names(50)) await scene.move(from, name, to);
    });
    assert.equal(decided, 0);
    assert.deepEqual([await scene.size(from), await scene.size(to)], [1, 50]);
    await scene.close();
  });

  it('stay ahead for old directories, after the first few', async () => {
    const scene = await Scene.open();
    const from = await scene.old(ROOT_INO, 'from', (ino) => names(40).map((name) => mkdir(ino, name)));
    const to = await scene.old(ROOT_INO, 'to');
    const decided = await scene.decided(async () => {
      for (const name of names(40)) await scene.move(from, name, to);
    });
    assert.ok(decided <= 4, `${decided} commits`);
    assert.equal(await scene.size(to), 40);
    await scene.close();
  });

  it('are seen through a file handle', readMovedByHandle);

  it('finds a planted mistake: the leader does not follow a move', async (t) => {
    plantParts(t.mock, UNNOTICED_MOVES);
    await assert.rejects(readMovedByHandle(), { message: /^stale/ });
  });

  it('are seen through the new path', () => readMovedByPath());

  it('finds a planted mistake: a cover outlives the delegation of its new place', async () => {
    await assert.rejects(readMovedByPath(HOLDER_MISTAKES['covers-apart']), { message: /^stale/ });
  });

  it('are applied after another mount has got an ancestor of the target', async (t) => {
    slowBatches(t);
    const { scene, other } = await moveBelowAnother();
    await scene.close(other);
  });

  it('of two mounts make no cycle', async (t) => {
    slowBatches(t);
    const { scene, other, top, inner } = await moveBelowAnother();
    await scene.earn((await scene.wait(other.lookup(top, bytes('middle'))))!.ino as Ino, other);
    await assert.rejects(scene.move(top, 'middle', inner, other), { code: 'EINVAL' });
    await scene.close(other);
  });

  it('into the moved tree are refused at once', async () => {
    const scene = await Scene.open();
    const top = await scene.earn(await scene.old(ROOT_INO, 'top'));
    const inner = await scene.commit(mkdir(await scene.commit(mkdir(top, 'tree')), 'inner'));
    const commits = scene.cluster.count('commit');
    await assert.rejects(scene.move(top, 'tree', inner), { code: 'EINVAL' });
    assert.equal(commits(), 0);
    await scene.close();
  });
});

/** An old file gets its only name in a new directory. The visitor has it open, and changes it. */
async function changeRelinkedFile(owner?: ClientChoices): Promise<void> {
  const scene = await Scene.open(owner);
  const top = await scene.earn(await scene.old(ROOT_INO, 'top'));
  const file = await scene.commit(mkfile(top, 'file'));
  await scene.commit(link(file, await scene.commit(mkdir(top, 'new')), 'file'));
  await scene.commit(unlink(top, 'file'));
  const decided = await scene.decided(async () => void (await scene.commit(truncate(file, 1))));
  assert.equal(decided, 1, 'exposed');
  await scene.close();
}

describe('hard links', () => {
  it('of a new tree stay ahead, and so do changes of the files afterwards', async () => {
    const scene = await Scene.open();
    const source = await scene.commit(mkdir(await scene.earn(await scene.old(ROOT_INO, 'a')), 'source'));
    const copy = await scene.commit(mkdir(await scene.earn(await scene.old(ROOT_INO, 'b')), 'copy'));
    const files: Ino[] = [];
    const decided = await scene.decided(async () => {
      for (const name of names(20)) files.push(await scene.commit(mkfile(source, name)));
      for (const [at, name] of names(20).entries()) await scene.commit(link(files[at]!, copy, name));
      for (const [at, name] of names(20).entries()) await scene.commit(unlink(at < 10 ? copy : source, name));
      for (const file of files) await scene.commit(truncate(file, 7));
    });
    assert.equal(decided, 0);
    for (const file of files) assert.equal(await scene.size(file), 7);
    await scene.close();
  });

  it('of old files stay ahead after the first', async () => {
    const scene = await Scene.open();
    const source = await scene.old(ROOT_INO, 'source', (ino) => names(20).map((name) => mkfile(ino, name)));
    const copy = await scene.earn(await scene.old(ROOT_INO, 'copy'));
    const decided = await scene.decided(async () => {
      for (const name of names(20)) {
        const file = await scene.wait(scene.owner.lookup(source, bytes(name)));
        await scene.commit(link(file!.ino, copy, name));
      }
    });
    assert.ok(decided <= 2, `${decided} commits`);
    await scene.close();
  });

  it('show pending changes through a name in a directory that is not delegated', async () => {
    const scene = await Scene.open();
    const home = await scene.old(ROOT_INO, 'home');
    const file = await scene.commit(mkfile(home, 'file'), scene.visitor);
    const elsewhere = await scene.old(ROOT_INO, 'elsewhere', (ino) => [link(file, ino, 'file')]);
    await scene.earn(home);
    assert.equal(await scene.decided(async () => void (await scene.commit(truncate(file, 3)))), 0);
    assert.equal((await scene.wait(scene.visitor.lookup(elsewhere, bytes('file'))))?.size, 3);
    await scene.close();
  });

  it('leave it to the cluster if the file gets a home that another mount has', async () => {
    const scene = await Scene.open();
    const other = await scene.cluster.leased('other', { worksAhead: true });
    const home = await scene.old(ROOT_INO, 'home');
    const file = await scene.commit(mkfile(home, 'file'), scene.visitor);
    const elsewhere = await scene.old(ROOT_INO, 'elsewhere', (ino) => [link(file, ino, 'file')]);
    await scene.earn(elsewhere, other);
    await scene.earn(home);
    assert.equal(await scene.decided(async () => void (await scene.commit(unlink(home, 'file')))), 1);
    await scene.close(other);
  });

  it('give no cover to a file that others may know', () => changeRelinkedFile());

  it('finds a planted mistake: a link brings a file under a cover', async () => {
    await assert.rejects(changeRelinkedFile(HOLDER_MISTAKES['hide-known-file']), { message: /^exposed/ });
  });

  it('give a file no home at level 1', async (t) => {
    t.mock.getter(CommitContext.prototype, 'level', () => 1);
    const scene = await Scene.open();
    const file = await scene.commit(mkfile(ROOT_INO, 'file'), scene.visitor);
    const elsewhere = await scene.old(ROOT_INO, 'elsewhere', (ino) => [link(file, ino, 'file')]);
    const { names: list } = await scene.wait(scene.visitor.getattr(file));
    assert.deepEqual(
      [list?.directories.map(({ ino }) => ino), list?.home],
      [[ROOT_INO, elsewhere], undefined],
    );
    await scene.close();
  });
});
