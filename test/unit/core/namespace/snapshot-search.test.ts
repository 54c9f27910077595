import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../../src/base/random.ts';
import { PAST_TABLES } from '../../../../src/core/namespace/history/keys.ts';
import { covers, type Lifetime, lifetimeOf } from '../../../../src/core/namespace/history/lifetime.ts';
import { Places } from '../../../../src/core/namespace/history/places.ts';
import { type Scope, Scopes } from '../../../../src/core/namespace/history/scopes.ts';
import { SnapshotSearch } from '../../../../src/core/namespace/history/snapshot-search.ts';
import { tableRange } from '../../../../src/core/namespace/keys.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../../../../src/core/namespace/limits.ts';
import type { Row, RowSource } from '../../../../src/core/namespace/types.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

/** More are tried with `RINGFS_LONG=1`. */
const SEEDS = process.env.RINGFS_LONG === '1' ? 1000 : 20;

class Scene extends NamespaceFixture {
  readonly snapshots: Scope[] = [];

  take(root: number): void {
    const name = `s${this.snapshots.length}`;
    const value = {
      name,
      root,
      path: '',
      moment: 0,
      time: undefined,
      request: EMPTY_BYTES,
      schedule: '',
      silentClients: [],
    };
    const moment = this.machine.apply({ body: { $case: 'createSnapshot', value } }).value;
    this.snapshots.unshift({ moment, root });
  }

  past(): Row[] {
    return PAST_TABLES.flatMap((table) => this.machine.store.scanSync(tableRange(table)));
  }

  forget(rows: readonly Row[]): void {
    const value = { rows: rows.map(([key, row]) => ({ key, died: lifetimeOf(key, row).died })) };
    this.machine.apply({ body: { $case: 'forget', value } });
  }
}

/** Directories that move, and files that move, get links and lose them, between snapshots. */
function randomScene(random: Random): Scene {
  const scene = new Scene();
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const directories: number[] = [ROOT_INO];
  const names: { ino: number; parent: number; name: string }[] = [];
  let count = 0;
  const add = (make: typeof op.mkfile): number => {
    const [parent, name] = [pick(directories), `n${count++}`];
    names.push({ ino: scene.ino(make(parent, name)), parent, name });
    return names.at(-1)!.ino;
  };
  const link = (ino: number, parent: number): void => {
    const name = `n${count++}`;
    if (scene.commit([op.link(ino, parent, name)]).result.body?.$case === 'ok') {
      names.push({ ino, parent, name });
    }
  };
  while (directories.length < 7) directories.push(add(op.mkdir));
  const steps = [
    () => add(op.mkfile),
    () => scene.commit([op.setAttr(pick(names).ino, { uid: count++ })]),
    () => link(pick(names).ino, pick(directories)),
    () => {
      const { parent, name } = pick(names);
      scene.commit([op.unlink(parent, name)]);
    },
    () => {
      const [entry, to] = [pick(names), pick(directories)];
      const { result } = scene.commit([op.rename(entry.parent, entry.name, to, entry.name)]);
      if (result.body?.$case === 'ok') entry.parent = to;
    },
    () => scene.take(random.below(20) === 0 ? ROOT_INO : pick(directories.slice(1))),
  ];
  if (random.below(4) === 0) {
    const [file, parent] = [add(op.mkfile), pick(directories)];
    for (let i = 0; i <= DIRECTORIES_OF_FILE_MAX; i++) link(file, scene.ino(op.mkdir(parent, `d${i}`)));
  }
  for (let i = 0; i < 80; i++) pick(steps)();
  return scene;
}

/** The rule itself: it asks each snapshot. */
async function allThatHave(
  scopes: Scopes,
  snapshots: readonly Scope[],
  row: Lifetime,
  ifUnknown: boolean,
): Promise<Scope[]> {
  const found: Scope[] = [];
  for (const snapshot of snapshots) {
    if (covers(row, snapshot.moment) && (await scopes.has(snapshot, row.ino, ifUnknown))) {
      found.push(snapshot);
    }
  }
  return found;
}

describe('the search for a snapshot that has an inode', () => {
  it('agrees with a question to each snapshot, also after rows were forgotten', async () => {
    const verdicts = [0, 0];
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = seededRandom(seed);
      const scene = randomScene(random);
      const { store } = scene.machine;
      for (let round = 0; round < 2; round++) {
        const snapshots = scene.snapshots.filter(() => random.below(4) > 0);
        const [search, scopes, rows] = [
          new SnapshotSearch(store, snapshots),
          new Scopes(store),
          scene.past(),
        ];
        for (const _ of rows) {
          const row = lifetimeOf(...rows[random.below(rows.length)]!);
          const ifUnknown = random.below(2) === 0;
          const [wanted, found] = [
            await allThatHave(scopes, snapshots, row, ifUnknown),
            await search.find(row, ifUnknown),
          ];
          assert.ok(
            found === undefined ? wanted.length === 0 : wanted.includes(found),
            `seed ${seed}: ${JSON.stringify(row)}`,
          );
          verdicts[Number(found !== undefined)]!++;
        }
        scene.forget(rows.filter(() => random.below(4) === 0));
      }
    }
    assert.ok(
      verdicts.every((count) => count > 20 * SEEDS),
      `${verdicts}`,
    );
  });

  it('reads no more rows for a file with 300 snapshots than with 3, also below a busy directory', async (t) => {
    const costWith = async (count: number): Promise<number[]> => {
      const scene = new Scene();
      const work = scene.ino(op.mkdir(ROOT_INO, 'work'));
      const homes = [0, 1, 2].map((i) => scene.ino(op.mkdir(ROOT_INO, `home${i}`)));
      const files = Array.from({ length: 5 }, (_, i) => scene.ino(op.mkfile(work, `f${i}`)));
      for (let i = 0; i < count; i++) {
        scene.commit([op.setAttr(work, { gid: i }), op.setAttr(ROOT_INO, { gid: i })]);
        scene.take(homes[i % homes.length]!);
      }
      for (const i of files.keys()) scene.commit([op.unlink(work, `f${i}`)]);
      const { store } = scene.machine;
      let reads = 0;
      const counted = <T>(answer: T): T => {
        reads++;
        return answer;
      };
      const source: RowSource = {
        get: (key) => counted(store.get(key)),
        getMany: (keys) => counted(store.getMany(keys)),
        scan: (range) => counted(store.scan(range)),
      };
      const scopes = new Scopes(source);
      const [first, ...others] = scene.past().filter((row) => files.includes(lifetimeOf(...row).ino));
      // The first question reads the versions of the directories above.
      assert.equal(await scopes.need(scene.snapshots, ...first!), false);
      reads = 0;
      const steps = t.mock.method(Places.prototype, 'stayOf');
      for (const row of others) assert.equal(await scopes.need(scene.snapshots, ...row), false);
      const cost = [others.length, reads, steps.mock.callCount()];
      steps.mock.restore();
      return cost;
    };
    assert.deepEqual(await costWith(300), await costWith(3));
  });
});
