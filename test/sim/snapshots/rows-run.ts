import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { Horizons } from '../../../src/core/namespace/history/horizons.ts';
import { Judge } from '../../../src/core/namespace/history/judge.ts';
import { PAST_TABLES } from '../../../src/core/namespace/history/keys.ts';
import { listRetentions, listSnapshots, readHistory } from '../../../src/core/namespace/history/read.ts';
import { Scopes } from '../../../src/core/namespace/history/scopes.ts';
import { Thinning } from '../../../src/core/namespace/history/thinning.ts';
import { View } from '../../../src/core/namespace/history/view.ts';
import { TABLE, tableRange } from '../../../src/core/namespace/keys.ts';
import { extentsSentBy } from '../../../src/core/namespace/operations.ts';
import { knownBlocks } from '../../../src/core/namespace/read.ts';
import { ATTR } from '../../../src/core/namespace/rows.ts';
import type { RowSource } from '../../../src/core/namespace/types.ts';
import type { Attr, Command, ForgottenRow, Op, Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../support/namespace/namespace-fixture.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import { randomCommit } from '../../support/namespace/random-commits.ts';
import { type TreePicture, treePicture } from '../../support/namespace/tree-picture.ts';
import { Violation, type World } from '../harness/world.ts';
import { FEW, Moments } from './moments.ts';

export interface RowsOptions {
  readonly events: number;
  /** Probability of a commit between two reads of one view, or of the sweeper. */
  readonly races: number;
  /** Share of the runs with history. */
  readonly history: number;
}

const KEEP_SECONDS = [0, 120, 1_800, 86_400, 86_400, undefined];

interface Kept {
  readonly snapshot: Snapshot;
  readonly picture: TreePicture;
}

/**
 * The state machine alone, with every kind of operation on few names. The model keeps the whole
 * tree of each snapshot and moment. Views must equal it, also while commits change the rows
 * between their reads, and the verdicts of the sweeper take effect late.
 */
export class RowsRun {
  readonly counts = { snapshots: 0, comparisons: 0, forgotten: 0 };
  readonly moments: Moments;
  readonly #world: World;
  readonly #options: RowsOptions;
  readonly #random: Random;
  readonly #fixture: NamespaceFixture;
  /** The rows, with commits between the reads. */
  readonly #racing: RowSource;
  readonly #scopes: Scopes;
  readonly #verdicts: ForgottenRow[][] = [];
  #kept: Kept[] = [];
  readonly #quiet: number[] = [];
  #places: number[] = [];

  constructor(world: World, options: RowsOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    this.#fixture = new NamespaceFixture({ cacheBytesMax: 4_000, prefetch: this.#random.below(2) === 0 });
    const { store } = this.#fixture.machine;
    const late = <T>(read: () => T): T => {
      if (this.#random.next() < options.races) this.#commit();
      if (this.#random.next() < options.races) this.#forget();
      if (this.#random.next() < options.races) this.#forget();
      return read();
    };
    this.#racing = {
      get: (key) => late(() => store.get(key)),
      getMany: (keys) => late(() => store.getMany(keys)),
      scan: (range) => late(() => store.scan(range)),
    };
    this.#scopes = new Scopes(this.#racing);
    this.moments = new Moments({ store, racing: this.#racing }, this.#random, (body) => this.#apply(body));
  }

  async run(): Promise<void> {
    const steps: (() => unknown)[] = [
      ...Array.from({ length: 12 }, () => () => this.#commit()),
      () => this.#reap(),
      () => this.#take(),
      () => this.#random.below(2) === 0 && this.#delete(this.#pick(this.#kept)),
      () => this.#judge(),
      () => this.#forget(),
      () => this.#compare(this.#pick(this.#kept)),
    ];
    const { moments } = this;
    if (this.#random.next() < this.#options.history) {
      moments.retain(ROOT_INO, this.#pick(KEEP_SECONDS));
      this.#makeDirectories();
      steps.push(
        ...Array.from({ length: 5 }, () => () => moments.tick()),
        () => this.#random.below(4) === 0 && moments.retain(this.#directory(), this.#pick(KEEP_SECONDS)),
        () => (this.#random.below(4) === 0 ? this.#moveBetweenMoments() : this.#moveDirectory()),
        () => moments.expire(),
        () => this.#judge(),
        () => moments.compareOne(),
      );
    }
    for (let i = 0; i < this.#options.events; i++) await this.#pick(steps)!();
    await this.#settle();
    await moments.compareAll();
    for (const kept of this.#kept) await this.#compare(kept);
    await this.#checkRows();
    for (const kept of this.#kept) this.#delete(kept);
    for (const { root } of await listRetentions(this.#fixture.machine.store)) moments.retain(root, undefined);
    await moments.expire();
    await this.#settle();
    await this.#checkRows();
    const { pastRows, heldBytes } = await readHistory(this.#fixture.machine.store);
    if (pastRows + heldBytes > 0) throw new Violation('space', `${pastRows} rows outlive the last moment`);
  }

  #inodes(): Attr[] {
    return [...this.#fixture.machine.store.scanSync(tableRange(TABLE.inode))].map(([, value]) =>
      ATTR.decode(value),
    );
  }

  #commit(): void {
    const inodes = this.#inodes();
    // randomCommit takes the first directories and the last files.
    const turn = this.#random.below(4) === 0 ? this.#random.below(inodes.length) : 0;
    const ops: Op[] = randomCommit(this.#random, [...inodes.slice(turn), ...inodes.slice(0, turn)]);
    if (this.#random.below(8) === 0) {
      ops.splice(0, ops.length, op.setAttr(this.#pick(inodes)!.ino, { uid: this.#random.below(2) }));
    }
    // The few blocks of randomCommit nearly always have references.
    for (const extent of ops.flatMap(extentsSentBy)) {
      if (extent.blockId.length > 0 && this.#random.below(4) > 0) {
        extent.blockId = op.blockId(this.#fixture.sequence >> 2);
      }
    }
    const { result } = this.#fixture.commit(ops);
    this.#world.trace(
      `${result.index}: ${ops.map(({ body }) => body?.$case).join(', ')}: ${result.body?.$case}`,
    );
  }

  #apply(body: Command['body']): number {
    const { result, value } = this.#fixture.machine.apply({ body });
    this.#world.trace(`${result.index}: ${body?.$case}`);
    if (result.body?.$case !== 'ok') throw new Violation('error', `${body?.$case} was refused`);
    return value;
  }

  #reap(): void {
    const inos = this.#inodes().flatMap(({ ino, nlink }) => (nlink === 0 ? [ino] : []));
    const chunksMax = 1 + this.#random.below(3);
    this.#apply({ $case: 'reapOrphans', value: { inos, chunksMax, extentsMax: 4 - chunksMax } });
  }

  #directory(): number {
    const directories = this.#inodes().filter((attr) => isDirectory(attr) && attr.nlink > 0);
    return this.#pick(directories.slice(0, 4))!.ino;
  }

  /** The directory that most commits use can be moved between two others. */
  #makeDirectories(): void {
    const moved = this.#fixture.ino(op.mkdir(ROOT_INO, 'moved'));
    const below = this.#fixture.ino(op.mkdir(moved, 'below'));
    // Few commits pick these files, so their versions outlast moves.
    for (const name of ['x', 'y', 'z']) this.#quiet.push(this.#fixture.ino(op.mkfile(below, name)));
    const other = this.#fixture.ino(op.mkdir(ROOT_INO, 'other'));
    this.moments.retain(other, this.#random.below(3) === 0 ? 0 : this.#pick(KEEP_SECONDS));
    this.#places = [ROOT_INO, other];
  }

  #moveDirectory(): void {
    if (this.#random.below(2) === 0) this.#fixture.commit([op.setAttr(this.#pick(this.#quiet)!, { gid: 1 })]);
    this.#move();
  }

  #move(): void {
    const [from, to] = this.#places.reverse();
    this.#fixture.commit([op.rename(to!, 'moved', from!, 'moved')]);
  }

  /** A version has one moment in each place. It is judged and read before thinning may take it. */
  async #moveBetweenMoments(): Promise<void> {
    const ino = this.#pick(this.#quiet)!;
    this.#fixture.commit([op.setAttr(ino, { gid: 1 })]);
    await this.moments.tick();
    this.#move();
    await this.moments.tick();
    this.#fixture.commit([op.setAttr(ino, { gid: 1 })]);
    await this.#settle();
    await this.moments.compareLast(2, ino);
  }

  async #take(): Promise<void> {
    const root = this.#directory();
    const name = `s${this.counts.snapshots++}`;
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
    const snapshot = { ...value, moment: this.#apply({ $case: 'createSnapshot', value }) };
    this.moments.snapshotTaken(snapshot.moment);
    this.#kept.push({ snapshot, picture: await treePicture(this.#fixture.machine.store, root) });
  }

  #delete(kept: Kept | undefined): void {
    if (kept === undefined) return;
    this.#apply({ $case: 'deleteSnapshot', value: kept.snapshot });
    this.#kept = this.#kept.filter((other) => other !== kept);
  }

  async #judge(source = this.#racing, scopes = this.#scopes): Promise<void> {
    const { store } = this.#fixture.machine;
    this.moments.judged();
    const judge = new Judge({
      source,
      scopes,
      listSnapshots: () => listSnapshots(source),
      horizons: await Horizons.of(source, await listRetentions(source), this.moments.nowMs),
      thinning: new Thinning(source, FEW),
    });
    for (const table of PAST_TABLES) {
      const verdict = await judge.needless(store.scanSync({ ...tableRange(table), reverse: true }));
      // A pass may end at any point, and its last verdict may take effect much later.
      this.#verdicts.push(source === store ? verdict : verdict.filter(() => this.#random.below(4) > 0));
      while (source === store && this.#verdicts.length > 0) this.#forget();
    }
  }

  #forget(): void {
    const rows = this.#verdicts.shift();
    if (rows !== undefined) this.counts.forgotten += this.#apply({ $case: 'forget', value: { rows } });
  }

  async #settle(): Promise<void> {
    const { store } = this.#fixture.machine;
    await this.#judge(store, new Scopes(store));
  }

  async #compare(kept: Kept | undefined): Promise<void> {
    if (kept === undefined) return;
    const { name, moment, root } = kept.snapshot;
    this.counts.comparisons++;
    const found = await treePicture(new View(this.#racing, moment), root, 1 + this.#random.below(3)).catch(
      (cause: unknown) => {
        throw new Violation('view', `${name} cannot be read: ${String(cause)}`, { cause });
      },
    );
    const { lines, blocks } = kept.picture;
    const wrong = [...lines, 'the end'].find((line, at) => line !== (found.lines[at] ?? 'the end'));
    if (wrong !== undefined) throw new Violation('view', `${name} differs at "${wrong.split(' ')[0]}"`);
    if ((await knownBlocks(this.#fixture.machine.store, blocks)).includes(false)) {
      throw new Violation('blocks', `a block of ${name} is condemned`);
    }
  }

  async #checkRows(): Promise<void> {
    const [finding] = (await namespaceFindings(this.#fixture.machine.store)).findings;
    if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items.length === 0 ? undefined : items[this.#random.below(items.length)];
  }
}
