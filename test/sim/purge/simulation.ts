import { concatBytes, fromHex, toHex } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR, O_TRUNC } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { readHistory } from '../../../src/core/namespace/history/read.ts';
import type { Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import { purge } from '../../../src/library/purge.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import type { ListCopies } from '../../../src/server/meta/leader/purge/erase-garbage.ts';
import { isTransient } from '../../../src/server/meta/replica/replica.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { play } from '../harness/play-scene.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { SimRing } from '../packs/ring.ts';

const DEFAULTS = {
  events: 30,
  /** Probability of a new leader within a purge, and within an erasure. */
  elections: 0.3,
};
type PurgeOptions = Readonly<typeof DEFAULTS>;

const MARKER_BYTES = 16;
/** Inline or in a pack, in a pack, and with a block of its own. */
const SIZES = [100, 100, 9_000, 9_000, 9_000, 9_000, 40_000, 270_000];

interface File {
  readonly directory: string;
  readonly parent: Ino;
  readonly name: string;
  readonly ino: Ino;
  /** It repeats a marker that no other content has. */
  readonly content: Buffer;
}

interface Kept {
  readonly snapshot: Snapshot;
  readonly files: readonly File[];
  /** Stays open, so that it keeps the layouts that it has read. */
  readonly vfs: Vfs;
}

/**
 * A mount writes, replaces and deletes files, and an operator purges some of them and erases
 * meanwhile. Every other version must keep its bytes. A purged one must be a gap, and its marker in
 * no row and in no block.
 */
class PurgeRun {
  readonly cluster: MetaCluster;
  readonly counts = { purges: 0, gaps: 0, pastReads: 0, elections: 0 };
  readonly #options: PurgeOptions;
  readonly #random: Random;
  readonly #ring: SimRing;
  readonly #mount: MetaClient;
  readonly #operator: MetaClient;
  readonly #vfs: Vfs;
  readonly #kept: Kept[] = [];
  #present: File[] = [];
  #former: File[] = [];
  readonly #purged = new Set<File>();
  #directories = 0;

  constructor(world: World, options: PurgeOptions) {
    this.#options = options;
    this.#random = world.random('events');
    const ring = new SimRing(world.random('ring'), () => this.cluster.timers);
    const garbage = { graceMs: 3_000, deleteCopies: ring.deleteCopies };
    const listCopies: ListCopies = async (_, after) =>
      [...ring.blocks]
        .filter(([id]) => id > toHex(after))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([id, { data, uploadedAt }]) => ({ blockId: fromHex(id), length: data.length, uploadedAt }));
    this.#ring = ring;
    this.cluster = new MetaCluster({
      seed: world.seed,
      ring: (replica) => ({ blocks: ring.client(() => replica.appliedIndex()), garbage, listCopies }),
    });
    this.#mount = this.cluster.client('mount', { worksAhead: true });
    this.#operator = this.cluster.client('operator');
    this.#vfs = this.#serve(this.#mount);
  }

  async run(): Promise<void> {
    this.cluster.addBlockNode();
    await this.#operator.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
    for (let i = 0; i < this.#options.events; i++) {
      const kind = this.#pick(['change', 'change', 'change', 'keep', 'keep', 'read', 'purge'] as const);
      if (kind === 'change') await this.#change();
      else if (kind === 'keep') await this.#keep();
      else if (kind === 'read') await this.#check(4);
      else await this.#purge();
    }
    await this.#erase();
    await this.#check(Number.POSITIVE_INFINITY);
    await this.#checkRows();
    await this.#deleteAll();
  }

  #serve(meta: MetaService): Vfs {
    const { timers, logger } = this.cluster;
    return new Vfs({ meta, blocks: this.#ring.client(() => meta.seenIndex()), timers, logger });
  }

  async #change(): Promise<void> {
    if (this.#present.length < 4 || this.#random.below(4) === 0) return await this.#fillDirectory();
    await this.#mount.getattr(ROOT_INO);
    for (let left = this.#random.below(3); left >= 0; left--) {
      const file = this.#pick(this.#present);
      const kind = this.#pick(['delete', 'rewrite', 'replace'] as const);
      if (kind === 'rewrite') this.#retire(file);
      else await this.#delete(file);
      if (kind !== 'delete') await this.#write(file, kind === 'rewrite' ? file.ino : undefined);
    }
  }

  async #fillDirectory(): Promise<void> {
    const directory = `d${this.#directories++}`;
    const parent = (await this.#vfs.mkdir(ROOT, ROOT_INO, bytes(directory), 0o755)).ino as Ino;
    for (let i = 4 + this.#random.below(8); i > 0; i--) {
      await this.#write({ directory, parent, name: `f${i}` });
    }
  }

  async #write(place: Omit<File, 'ino' | 'content'>, known?: Ino): Promise<void> {
    const vfs = this.#vfs;
    const content = Buffer.alloc(this.#pick(SIZES), this.#random.bytes(MARKER_BYTES));
    const { attr, handle } = await (known === undefined
      ? vfs.create(ROOT, place.parent, bytes(place.name), 0o644, O_RDWR)
      : vfs.open(ROOT, known, O_RDWR | O_TRUNC).then((opened) => ({ ...opened, attr: { ino: known } })));
    const ino = attr.ino as Ino;
    await vfs.write(ROOT, ino, handle, 0, content);
    await vfs.flush(ROOT, ino, handle);
    await vfs.release(ino, handle);
    this.#present.push({ ...place, ino, content });
  }

  #retire(file: File): void {
    this.#present = this.#present.filter((each) => each !== file);
    this.#former.push(file);
  }

  async #delete(file: File): Promise<void> {
    await this.#vfs.unlink(ROOT, file.parent, bytes(file.name));
    this.#retire(file);
  }

  async #keep(): Promise<void> {
    const { snapshots } = this.#operator;
    await this.#mount.durable();
    const directory = this.#pick([undefined, '', ...this.#present.slice(-1).map((file) => file.directory)]);
    const snapshot = await (directory === undefined
      ? snapshots.find('-0s')
      : snapshots.take(`s${this.#kept.length}`, `/${directory}`, false));
    const files = this.#present.filter((file) => (directory || file.directory) === file.directory);
    this.#kept.push({ snapshot, files, vfs: this.#serve(snapshots.open(snapshot)) });
  }

  /** Of a file or of its whole directory. */
  async #purge(): Promise<void> {
    const known = this.#former.filter((file) => this.#kept.some(({ files }) => files.includes(file)));
    if (known.length === 0) return;
    const { directory, name } = this.#pick(known);
    const isTree = this.#random.below(4) === 0;
    const isHit = (file: File): boolean => file.directory === directory && (isTree || file.name === name);
    if (isTree) {
      await this.#mount.getattr(ROOT_INO);
      for (const file of this.#present.filter(isHit)) await this.#delete(file);
      await this.#vfs.rmdir(ROOT, ROOT_INO, bytes(directory));
    }
    const path = isTree ? `/${directory}` : `/${directory}/${name}`;
    const confirm = (): boolean => {
      void this.#mayElect(600);
      return true;
    };
    const { remains } = await purge(this.#operator.snapshots, path, { confirm });
    if (remains.length > 0) throw new Violation('report', `of ${path} remains: ${remains.join()}`);
    for (const file of this.#former.filter(isHit)) this.#purged.add(file);
    this.#former = this.#former.filter((file) => !isHit(file));
    this.counts.purges++;
    if (this.#random.below(2) === 0) {
      await Promise.all([this.#erase(), this.#keep().then(() => this.#change())]);
    }
  }

  async #mayElect(withinMs: number): Promise<void> {
    if (this.#random.next() >= this.#options.elections) return;
    await this.cluster.timers.sleep(this.#random.below(this.#pick([20, withinMs])));
    this.counts.elections++;
    this.cluster.elect(this.#random.below(this.cluster.members.length));
  }

  async #erase(): Promise<void> {
    const purged = [...this.#purged];
    void this.#mayElect(4_000);
    for (;;) {
      const erased = await this.cluster.leader!.server.eraseGarbage().catch((error: unknown) => {
        if (!isTransient(error)) throw error;
      });
      // A new leader calls a node alive once that has reported.
      if (erased !== undefined && erased.packsLeft + erased.nodesLeft.length === 0) break;
      await this.cluster.timers.sleep(2_000);
    }
    const stored = [...this.#ring.blocks.values()].map(({ data }) => data);
    const everything = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };
    for await (const [, value] of this.cluster.machine.store.scan(everything)) stored.push(value);
    const all = Buffer.concat(stored);
    const left = purged.find(({ content }) => all.includes(content.subarray(0, MARKER_BYTES)));
    if (left !== undefined) throw new Violation('secret', `/${left.directory}/${left.name} is still stored`);
  }

  /** Reads about `count` files of the present, and of each moment. */
  async #check(count: number): Promise<void> {
    const some = (files: readonly File[]): File[] =>
      files.filter(() => this.#random.below(files.length) < count);
    await this.#mount.getattr(ROOT_INO);
    for (const file of some(this.#present)) await expectContent(this.#vfs, file, 'the present');
    for (const { snapshot, files, vfs } of this.#kept) {
      for (const file of some(files)) {
        this.counts.pastReads++;
        if (this.#purged.has(file)) await this.#expectGap(snapshot, file);
        else await expectContent(vfs, file, snapshot.name);
      }
    }
  }

  async #expectGap(snapshot: Snapshot, { parent, name }: File): Promise<void> {
    this.counts.gaps++;
    const past = this.#operator.snapshots.open(snapshot);
    const found = await past.lookup(parent, bytes(name)).catch((error: FsError) => error.code);
    if (found !== 'ENODATA') throw new Violation('gap', `${name} of ${snapshot.name} is no gap`);
  }

  async #checkRows(): Promise<void> {
    const [finding] = (await namespaceFindings(this.cluster.machine.store)).findings;
    if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
  }

  /** No hold may outlive the past. */
  async #deleteAll(): Promise<void> {
    const { snapshots } = this.#operator;
    await snapshots.changeRetention({ path: '/', keepSeconds: 0, force: true });
    for (const snapshot of await snapshots.list()) await snapshots.delete(snapshot);
    await this.#erase();
    const { pastRows } = await readHistory(this.cluster.machine.store);
    if (pastRows > 0) throw new Violation('space', `${pastRows} rows outlive the past`);
    await this.#checkRows();
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }
}

async function expectContent(vfs: Vfs, { ino, content }: File, where: string): Promise<void> {
  try {
    const { handle } = await vfs.open(ROOT, ino, 0);
    const found = concatBytes(await vfs.read(ROOT, ino, handle, 0, content.length + 1));
    await vfs.release(ino, handle);
    if (!content.equals(found)) throw new Violation('harm', `inode ${ino} of ${where} has wrong bytes`);
  } catch (cause) {
    if (!(cause instanceof FsError)) throw cause;
    throw new Violation('harm', `inode ${ino} of ${where} cannot be read: ${cause.message}`);
  }
}

async function runPurge(world: World, options: PurgeOptions): Promise<RunResult> {
  const run = new PurgeRun(world, options);
  const { timers, members } = run.cluster;
  await play(world, timers, run);
  const moves = members
    .flatMap(({ replica }) => replica.proposed)
    .filter(({ body }) => body?.$case === 'movePack');
  const counts = { ...run.counts, moves: moves.length, simulatedMs: timers.nowMs() };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}

export const PURGE: Simulator = {
  description: 'purges and erasures beside a mount, history and snapshots',
  defaults: DEFAULTS,
  profiles: { purge: {} },
  faults: ['elections'],
  sizes: [['events', [4, 8, 16]]],
  totals: [
    ['purges', 'purges'],
    ['packs rewritten', 'moves'],
    ['reads of the past', 'pastReads'],
    ['gaps', 'gaps'],
    ['elections', 'elections'],
  ],
  run: (seed, options, more) => runPurge(new World(seed, more), options as PurgeOptions),
};
