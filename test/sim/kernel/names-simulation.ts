import type { HandlerContext } from '../../../mount/devfuse/handlers/handler.ts';
import {
  attrValidities,
  changing,
  entryValidities,
  listingValidities,
  passageOf,
} from '../../../mount/devfuse/handlers/validities.ts';
import { KernelNames } from '../../../mount/devfuse/kernel-names.ts';
import { validityOf } from '../../../mount/devfuse/protocol/attributes.ts';
import { ProvisionalAttributes } from '../../../mount/devfuse/provisional-attributes.ts';
import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { kernelCaches } from '../../support/mount/kernel-caches.ts';
import { bytes, text } from '../../support/namespace/namespace-ops.ts';
import { type AttrReply, ModelKernel, type ModelMount } from './model-kernel.ts';

const THREADS = [11, 12, 13];
const ROUNDS = 12;
/** A pair of new directories in each round, because a recalled directory gets no names for long. */
const ROUND_MS = 150;

const callerOf = (pid: number): OpContext => ({ caller: { uid: 0, gid: 0, pid } });

/**
 * Programs use paths through a model of the kernel and the real KernelNames, while another mount
 * changes names and attributes. Each stat(2) must return a state of the time of its call.
 */
export class NamesSimulation implements ModelMount {
  readonly violations: string[] = [];
  readonly kernel: ModelKernel;
  readonly #timers = new VirtualTimers();
  readonly #random: Random;
  readonly #context: HandlerContext;
  /** The inode under the name `x`, by directory. */
  readonly #files = new Map<number, number>();
  readonly #versions = new Map<number, number>();
  /** For each call under way, the states of its path since it began. */
  readonly #calls = new Set<{ readonly directory: number; readonly states: Set<string> }>();
  #lastFile = 1000;
  #isRenaming = false;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.kernel = new ModelKernel(this.#timers, this.#random, this);
    const names = new KernelNames(this.#timers, (thread) => this.kernel.progress(thread));
    names.start((ino) => this.kernel.dropAttributes(ino));
    const fileSystem = {
      mayKeepNames: () => false,
      isExclusive: () => false,
      isLeased: () => !this.#isRenaming,
      lookup: (_ctx: OpContext, parent: Ino, name: Uint8Array) => this.#askLeader(parent, text(name)),
      isWatched: () => true,
      forget: () => undefined,
    };
    const validities = { entry: validityOf(0), attr: validityOf(1000) };
    const provisional = new ProvisionalAttributes((ino) => this.kernel.dropAttributes(ino));
    // The gate must hold by itself. AttributesSimulation has the order of notices and replies.
    const attributes = { told: () => true };
    this.#context = {
      ...kernelCaches(),
      attributes,
      names,
      fileSystem,
      provisional,
      validities,
    } as unknown as HandlerContext;
  }

  async run(): Promise<void> {
    await this.#timers.resolve(
      Promise.all([this.#otherMount(), ...THREADS.map((thread) => this.#program(thread))]),
    );
  }

  async getattr(thread: number, ino: number): Promise<AttrReply> {
    await passageOf(ino as Ino, callerOf(thread), this.#context);
    return {
      ino,
      version: this.#versions.get(ino) ?? 0,
      validities: attrValidities(ino, { ino } as Attr, this.#askerOf(thread), this.#context),
    };
  }

  lookup(thread: number, directory: number, name: string): AttrReply {
    this.#context.names.asked(thread);
    const ino = this.#inoOf(directory, name);
    const entry = { parent: directory as Ino, name: bytes(name) };
    const validities = entryValidities(
      entry,
      ino === 0 ? null : ({ ino } as Attr),
      this.#askerOf(thread),
      this.#context,
    );
    return { ino, version: this.#versions.get(ino) ?? 0, validities };
  }

  list(thread: number, directory: number): AttrReply {
    const ino = this.#fileIn(directory);
    const validitiesOf = listingValidities(directory as Ino, 100, this.#askerOf(thread), this.#context);
    const validities = ino === 0 ? this.#context.validities : validitiesOf(bytes('x'), { ino } as Attr);
    return { ino, version: this.#versions.get(ino) ?? 0, validities };
  }

  rename(thread: number, from: number, to: number): Promise<boolean> {
    const run = async (): Promise<boolean> => {
      this.#isRenaming = true;
      await this.#timers.sleep(this.#random.below(10));
      const ino = this.#fileIn(from);
      if (ino !== 0) this.#files.set(to, ino).set(from, 0);
      this.#changed();
      await this.#timers.sleep(this.#random.below(10));
      this.#isRenaming = false;
      return ino !== 0;
    };
    const context = this.#context;
    return changing([from as Ino, to as Ino], callerOf(thread), context, () =>
      context.names.moving(from, to, run),
    );
  }

  #askerOf(thread: number) {
    return { ctx: callerOf(thread), update: this.#context.updates.begin(thread, true) };
  }

  get #isOver(): boolean {
    return this.#timers.nowMs() >= ROUNDS * ROUND_MS;
  }

  #directory(): number {
    return 2 + 2 * Math.floor(this.#timers.nowMs() / ROUND_MS) + this.#random.below(2);
  }

  async #askLeader(directory: number, name: string): Promise<{ ino: number }> {
    const ino = this.#inoOf(directory, name);
    await this.#timers.sleep(this.#random.below(5));
    if (this.#random.below(20) === 0) throw new FsError('EIO');
    if (ino === 0) throw new FsError('ENOENT');
    return { ino };
  }

  #inoOf(directory: number, name: string): number {
    return directory === 1 ? Number(name) : this.#fileIn(directory);
  }

  #fileIn(directory: number): number {
    if (!this.#files.has(directory)) this.#files.set(directory, ++this.#lastFile);
    return this.#files.get(directory)!;
  }

  #stateOf(directory: number): string {
    const ino = this.#fileIn(directory);
    return ino === 0 ? 'none' : `${ino}@${this.#versions.get(ino) ?? 0}`;
  }

  #changed(): void {
    for (const { directory, states } of this.#calls) states.add(this.#stateOf(directory));
  }

  async #program(thread: number): Promise<void> {
    while (!this.#isOver) {
      await this.#timers.sleep(this.#random.below(12));
      const directory = this.#directory();
      if (thread === THREADS[0] && this.#random.below(4) === 0) {
        await this.kernel.rename(thread, directory, directory ^ 1);
      } else if (this.#random.below(8) === 0) await this.kernel.list(thread, directory);
      else await this.#stat(thread, directory);
    }
  }

  /** Name and attributes are two reads, so the version may be later than the end of the name. */
  async #stat(thread: number, directory: number): Promise<void> {
    const call = { directory, states: new Set([this.#stateOf(directory)]) };
    this.#calls.add(call);
    const found = await this.kernel.stat(thread, directory);
    this.#calls.delete(call);
    const [ino, version = '0'] = found.split('@');
    const isPossible = (state: string): boolean =>
      state.split('@')[0] === ino && Number(state.split('@')[1] ?? 0) <= Number(version);
    if ([...call.states].some(isPossible)) return;
    this.violations.push(`${this.#timers.nowMs()} ms: /${directory}/x is ${found}, not ${[...call.states]}`);
  }

  async #otherMount(): Promise<void> {
    const { names } = this.#context;
    while (!this.#isOver) {
      await this.#timers.sleep(this.#random.below(80));
      const directory = this.#directory();
      if (this.#random.below(3) === 0) {
        // Another name has changed.
        names.recalled(directory);
        continue;
      }
      const ino = this.#fileIn(directory);
      // After a lost lease, changes come without a recall.
      const isLost = this.#random.below(8) === 0;
      if (isLost) names.recalledAll(() => false);
      if (ino === 0 || this.#random.below(2) === 0) {
        this.#files.set(directory, ++this.#lastFile);
        if (!isLost) names.recalled(directory);
      }
      this.#versions.set(ino, (this.#versions.get(ino) ?? 0) + 1);
      if (!isLost) names.recalled(ino);
      // The notice of the InvalidationQueue.
      this.kernel.dropAttributes(ino);
      this.#changed();
    }
  }
}
