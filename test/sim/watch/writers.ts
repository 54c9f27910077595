import { ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { PAST_TABLES } from '../../../src/core/namespace/history/keys.ts';
import { lifetimeOf } from '../../../src/core/namespace/history/lifetime.ts';
import { nameOfKey, numberOfKey, TABLE, tableRange } from '../../../src/core/namespace/keys.ts';
import { ATTR, DENTRY } from '../../../src/core/namespace/rows.ts';
import type { Attr, Change, Command, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../support/namespace/namespace-fixture.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import { randomCommit } from '../../support/namespace/random-commits.ts';
import { Violation, type World } from '../harness/world.ts';
import { type Picture, pictureOf } from './picture.ts';

/** A cluster with history, its clients, and what the leader does beside them. */
export class Writers {
  readonly fixture: NamespaceFixture;
  /** The tree at each moment that there ever was. */
  readonly pictures = new Map<number, Picture>();
  /** Those that are kept, oldest first. */
  readonly moments: number[] = [];
  /** The client and the log index of each change, by its uid. No two changes have the same one. */
  readonly authors = new Map<number | undefined, { readonly client: string; readonly index: number }>();
  epoch = 0;
  readonly #world: World;
  readonly #random: Random;
  #session = { id: 0, client: '', sequence: 0 };

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random('writers');
    this.fixture = new NamespaceFixture({ cacheBytesMax: 4_000, prefetch: this.#random.below(2) === 0 });
    for (const name of ['a', 'b']) this.fixture.ok(op.mkdir(this.fixture.ino(op.mkdir(ROOT_INO, name)), 'a'));
    this.apply({ $case: 'setRetention', value: { root: ROOT_INO, path: '/', keepSeconds: 60 } });
    this.reconnect();
    this.tick();
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }

  apply(body: Command['body']): number {
    const { result, value } = this.fixture.machine.apply({ body });
    this.#world.trace(`${result.index}: ${body?.$case}`);
    if (result.body?.$case !== 'ok') throw new Violation('error', `${body?.$case} was refused`);
    return value;
  }

  inodes(): Attr[] {
    const rows = this.fixture.machine.store.scanSync(tableRange(TABLE.inode));
    return [...rows].map(([, value]) => ATTR.decode(value));
  }

  /** A commit or a batch. Many of their changes fail. */
  change(): void {
    const { machine } = this.fixture;
    const session = this.#session;
    const inodes = this.inodes();
    const changes = Array.from({ length: this.pick([1, 1, 2, 6]) }, () => this.#change(inodes));
    const sequence = ++session.sequence;
    const head = { session: session.id, sequence, ackedBelow: sequence };
    const body: Command['body'] =
      changes.length === 1
        ? { $case: 'commit', value: { ...head, ...changes[0]!, preconditions: [] } }
        : { $case: 'batch', value: { ...head, changes, after: 0, reliesOn: [], giveBack: [] } };
    const { result } = machine.apply({ body });
    if (this.#random.below(10) === 0) machine.apply({ body });
    for (const { uid } of changes) this.authors.set(uid, { client: session.client, index: result.index });
    const kinds = changes.map(({ ops }) => ops.map((each) => each.body?.$case).join('+'));
    this.#world.trace(`${result.index}: ${kinds.join(', ')}: ${result.body?.$case}`);
  }

  #change(inodes: readonly Attr[]): Change {
    const random = this.#random;
    // randomCommit takes the first directories and the last files.
    const turn = random.below(inodes.length);
    const ops =
      random.below(2) === 0
        ? this.#likelyOps()
        : randomCommit(random, [...inodes.slice(turn), ...inodes.slice(0, turn)]);
    if (random.below(10) === 0) ops.push(op.setAttr(this.pick(inodes).ino, { uid: random.below(3) }));
    const sec = this.fixture.now++;
    return { time: { sec, nsec: 0 }, ops, uid: sec };
  }

  /** Operations on a name that exists, which is often near the top. Few of them fail. */
  #likelyOps(): Op[] {
    const rows = [...this.fixture.machine.store.scanSync(tableRange(TABLE.dentry))];
    if (rows.length === 0) return [op.mkdir(ROOT_INO, 'a')];
    const entry = (): { parent: number; name: string; ino: number } => {
      const [key, value] = this.pick(this.#random.below(2) === 0 ? rows : rows.slice(0, 5));
      return { parent: numberOfKey(key), name: op.text(nameOfKey(key)), ino: DENTRY.decode(value).ino };
    };
    const [{ parent, name, ino }, other] = [entry(), entry()];
    const to = [this.pick([parent, this.pick(this.directories())]), this.pick(['a', 'b', 'c', 'd'])] as const;
    const append = op.append(ino, [op.inline(0, 'x')]);
    return this.pick([
      [op.rename(parent, name, ...to)],
      [op.rename(parent, name, ...to), append],
      [op.rename(parent, name, other.parent, other.name, op.RENAME_FLAGS.exchange)],
      [op.link(ino, ...to)],
      [op.unlink(parent, name), op.link(other.ino, parent, name)],
      [op.rmdir(parent, name), op.mkdir(parent, name)],
      [op.unlink(parent, name)],
      [op.mkfile(...to)],
      [append],
    ]);
  }

  directories(): number[] {
    return this.inodes().flatMap((attr) => (isDirectory(attr) && attr.nlink > 0 ? [attr.ino] : []));
  }

  /** The session ends, and another one begins. */
  reconnect(): void {
    this.apply({ $case: 'expireSessions', value: { sessions: [this.#session.id] } });
    const client = `client ${this.fixture.machine.index}`;
    const value = { nonce: this.#random.bytes(16), client, time: undefined };
    this.#session = { id: this.apply({ $case: 'openSession', value }), client, sequence: 0 };
  }

  tick(): number {
    const time = { sec: this.fixture.now, nsec: 0 };
    const moment = this.apply({
      $case: 'tick',
      value: { time, elapsedMs: 0, quietSince: time, quietIndex: 0 },
    });
    this.moments.push(moment);
    this.pictures.set(moment, pictureOf(this.fixture.machine.store));
    return moment;
  }

  reap(): void {
    const inos = this.inodes().flatMap(({ ino, nlink }) => (nlink === 0 ? [ino] : []));
    this.apply({ $case: 'reapOrphans', value: { inos, chunksMax: 8 } });
  }

  /** Drops the oldest moments, and forgets the rows that only they have needed. */
  expire(count: number): void {
    this.apply({ $case: 'dropMoments', value: { moments: this.moments.splice(0, count) } });
    const horizon = this.moments[0] ?? Number.POSITIVE_INFINITY;
    const rows = PAST_TABLES.flatMap((table) => [...this.fixture.machine.store.scanSync(tableRange(table))])
      .map(([key, value]) => ({ key, died: lifetimeOf(key, value).died }))
      .filter(({ died }) => died < horizon);
    this.apply({ $case: 'forget', value: { rows } });
  }

  /** The first command after a restore of the metadata. */
  restore(): void {
    this.apply({ $case: 'beginEpoch', value: { id: `epoch ${++this.epoch}`, nextIno: 0 } });
  }
}
