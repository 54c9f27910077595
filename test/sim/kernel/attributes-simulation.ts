import type { KernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { NAMES_EXPIRY_MS } from '../../../mount/devfuse/limits.ts';
import { INIT_FLAG2, OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_APPEND, O_RDONLY, O_WRONLY, S_IFDIR, S_IFREG } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { TABLES } from '../../../src/client/state/table.ts';
import { KernelCache } from '../../../src/client/vfs/kernel-cache.ts';
import { HandleIntent } from '../../../src/gen/ringfs/v1/intents.ts';
import { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FileSystem, InvalidationListener } from '../../../src/ports/file-system.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { fuseRequest, initBody, u32s } from '../../support/mount/fuse-requests.ts';
import { WorkerMemory } from '../../support/mount/worker-memory.ts';
import { lineLogger } from '../../support/output/mount-logger.ts';
import { FILE, InodeKernel } from './inode-kernel.ts';
import { ModelWorker } from './model-worker.ts';

const RUN_MS = 500;
const EMPTY = Attr.decode(new Uint8Array());
const ROOT = { ...EMPTY, ino: 1, mode: S_IFDIR };

/**
 * Programs use a file through a model of the kernel and the real dispatcher, while another mount
 * changes it. Size, owner and content only count upwards. After a path walk or a lock, the kernel
 * must act on no lower number than the file had before. Its size must never exceed its cached page.
 */
export class AttributesSimulation {
  readonly violations: string[] = [];
  readonly kernel: InodeKernel;
  /** What the VFS of a successor has counted. Its recalls pass through there. */
  references: KernelCache | undefined;
  readonly fileSystem: FileSystem;
  readonly #timers = new VirtualTimers();
  readonly #random: Random;
  #file = { ...EMPTY, ino: FILE, mode: S_IFREG, size: 100 };
  #isLeased = false;
  #hasWriter = false;
  #listener: InvalidationListener = () => {};
  #invalidated: (() => Promise<void>) | undefined;
  #worker: ModelWorker;
  readonly #memory: WorkerMemory | undefined;
  readonly #onSuccessor: ((simulation: AttributesSimulation) => void) | undefined;
  #endMs = RUN_MS;
  #hasWalks = true;
  /** The session of a successor is resumed then. */
  #resumedMs = 0;

  /** With `onSuccessor`, the worker is killed once. */
  constructor(seed: number, onSuccessor?: (simulation: AttributesSimulation) => void) {
    this.#timers.skipTurns();
    this.#random = seededRandom(seed);
    this.#onSuccessor = onSuccessor;
    this.#memory = onSuccessor && new WorkerMemory(this.#timers);
    this.kernel = new InodeKernel(this.#timers, this.#random);
    this.fileSystem = this.#fileSystem() as FileSystem;
    this.#worker = this.#start(this.#memory);
    this.kernel.receive(
      fuseRequest(OPCODE.INIT, initBody(undefined, 40, 7, INIT_FLAG2.DIRECT_IO_ALLOW_MMAP)),
    );
  }

  get caches(): KernelCaches {
    return this.#worker.caches;
  }

  #start(memory: WorkerMemory | undefined): ModelWorker {
    const logger = lineLogger('warn', (line) => this.violations.push(line));
    return new ModelWorker(
      { kernel: this.kernel, fileSystem: this.fileSystem, timers: this.#timers, logger },
      memory,
    );
  }

  /** The lease ends without a notice when the successor resumes the session. */
  async #takeOver(memory: WorkerMemory): Promise<void> {
    const dead = this.#worker;
    const features = await dead.dispatcher.initialized;
    await this.#timers.sleep((this.#random.next() * RUN_MS) / 2);
    dead.isDead = true;
    const inherited = memory.afterKill();
    this.#hasWalks = this.#random.below(2) === 0;
    this.#resumedMs = this.#timers.nowMs() + NAMES_EXPIRY_MS + this.#random.below(2) * RUN_MS * 2;
    this.#endMs = this.#resumedMs + RUN_MS / 2;
    await this.#timers.sleep(NAMES_EXPIRY_MS);
    this.#isLeased = false;
    this.#worker = this.#start(inherited);
    this.references = new KernelCache(() => this.#timers.nowMs(), ROOT_INO, true);
    this.#onSuccessor?.(this);
    this.references.onInvalidate(this.#listener);
    this.#worker.dispatcher.resume(features);
    for (const request of dead.unanswered.values()) this.kernel.receive(request);
  }

  /** Undefined: calls need not wait for the session. */
  get #resuming(): Promise<void> | undefined {
    const ms = this.#resumedMs - this.#timers.nowMs();
    return ms > 0 ? this.#timers.sleep(ms) : undefined;
  }

  async run(): Promise<void> {
    const { kernel } = this;
    const sometimes = (): boolean => this.#random.below(2) === 0;
    this.#hasWriter = sometimes();
    const programs = [
      this.#repeat(async () => this.#change()),
      this.#repeat(() => this.#open(11)),
      this.#withFile(12, this.#hasWriter ? O_WRONLY : O_RDONLY, () => this.#lock(12)),
    ];
    if (sometimes()) programs.push(this.#repeat(() => this.#open(13)));
    if (sometimes()) programs.push(this.#withFile(14, O_RDONLY, () => kernel.readPage(14)));
    if (sometimes()) programs.push(this.#withFile(15, O_RDONLY, () => kernel.refresh(15, FILE)));
    if (sometimes()) programs.push(this.#withFile(16, O_RDONLY, () => kernel.touch(16)));
    if (this.#hasWriter && sometimes()) {
      programs.push(this.#withFile(17, O_WRONLY | O_APPEND, () => kernel.write(17)));
    }
    if (this.#memory !== undefined) programs.push(this.#takeOver(this.#memory));
    await this.#timers.resolve(Promise.all(programs));
    await this.#timers.advance(1000);
    this.#check('a later read', await this.#timers.resolve(kernel.readPage(12)), this.#file.size);
    // A successor does not know at which size its predecessor has filled the page.
    if (this.#memory === undefined) this.violations.push(...kernel.zeros);
  }

  async #open(thread: number): Promise<void> {
    if (!this.#hasWalks) return;
    const before = this.#file;
    this.#check('a permission check', await this.kernel.access(thread), before.uid);
    await this.kernel.open(thread, O_RDONLY);
    this.#check('sendfile after open', this.kernel.size, before.size);
  }

  async #lock(thread: number): Promise<void> {
    const { size } = this.#file;
    await this.kernel.lock(thread);
    await this.#timers.sleep(this.#random.next() * 5);
    if (!this.#hasWriter) this.#check('sendfile under a lock', this.kernel.size, size);
    this.#check('lseek under a lock', await this.kernel.seekEnd(thread), size);
    this.#check('a read under a lock', await this.kernel.readPage(thread), size);
  }

  #check(call: string, found: number, least: number): void {
    if (found < least) {
      this.violations.push(`${this.#timers.nowMs()} ms: ${call} used ${found}, not ${least}`);
    }
  }

  async #withFile(thread: number, flags: number, step: () => Promise<unknown>): Promise<void> {
    await this.kernel.access(thread);
    await this.kernel.open(thread, flags);
    await this.#repeat(step);
  }

  async #repeat(step: () => Promise<unknown>): Promise<void> {
    const pauseMsMax = 2 ** (1 + this.#random.below(7));
    while (this.#timers.nowMs() < this.#endMs) {
      await this.#timers.sleep(this.#random.next() * pauseMsMax);
      await step();
    }
  }

  /** Another mount appends, changes the owner, or only sets the times. */
  #change(): void {
    // The change would wait for the lease of the dead worker.
    if (this.#isLeased && this.#worker.isDead) return;
    const isReset = this.#random.below(10) === 0;
    if (this.#isLeased) this.#recall(FILE as Ino, isReset);
    this.#isLeased = false;
    const [{ size, uid }, kind] = [this.#file, this.#random.below(4)];
    this.#file = { ...this.#file, size: size + Number(kind === 0), uid: uid + Number(kind === 1) };
    this.#file.dataVersion = this.#file.size;
  }

  #recall(ino: Ino, isReset: boolean): void {
    const reset = isReset ? { isUnchanged: () => false, inos: [ino].values() } : undefined;
    if (this.references === undefined) this.#listener([{ ino, data: true }], reset);
    else if (isReset) this.references.changedAll(() => false, [ino]);
    else this.references.changed([{ ino, dataChanged: true, version: 0, removed: false }], () => true);
  }

  /** The recall may come with the answer of the leader. */
  async #fetch(): Promise<Attr> {
    if (this.#isLeased) return this.#file;
    await (this.#resuming ?? this.#timers.sleep(this.#random.next() * 3));
    const attr = this.#file;
    this.#isLeased = true;
    if (this.#random.below(6) === 0 && this.#timers.nowMs() < this.#endMs) this.#change();
    return attr;
  }

  #fileSystem(): Partial<FileSystem> {
    const cached = () => (this.#isLeased ? this.#file : undefined);
    return {
      tryLookup: cached,
      tryGetattr: (ino) => (ino === FILE ? cached() : ROOT),
      lookup: () => this.#fetch(),
      getattr: async (_ctx, ino) =>
        ino === FILE ? await this.#fetch() : (this.#resuming?.then(() => ROOT) ?? ROOT),
      setattr: () => this.#fetch(),
      open: async ({ caller: { pid: handle } }, ino, flags) => {
        const record = { ...HandleIntent.decode(new Uint8Array()), handle, ino, flags };
        this.#memory?.intents[TABLES].of('HANDLE').add(record);
        return { handle, keepCache: true, directIo: false, lockable: true };
      },
      read: async (_ctx, _ino, _handle, _offset, length) => {
        const { size } = await this.#fetch();
        // The block comes from another machine.
        if (this.#random.below(2) === 0) await this.#timers.sleep(this.#random.next() * 40);
        return [Buffer.concat([u32s(size)], Math.min(size, length))];
      },
      tryWrite: () => true,
      setlk: async () => await this.#invalidated?.(),
      isWatched: (attr) => attr === ROOT || attr === cached(),
      isLeased: (_entry, attr) => attr === cached(),
      mayKeepNames: () => true,
      isExclusive: () => false,
      lacksXattr: () => true,
      forget: () => {},
      onInvalidate: (listener, invalidated) => {
        this.#listener = listener;
        this.#invalidated = invalidated;
      },
    };
  }
}
