import { Dispatcher } from '../../../mount/devfuse/dispatcher.ts';
import { type KernelCaches, kernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { INIT_FLAG2, OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_APPEND, O_RDONLY, O_WRONLY, S_IFDIR, S_IFREG } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FileSystem, InvalidationListener } from '../../../src/ports/file-system.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { fuseRequest, initBody, u32s } from '../../support/mount/fuse-requests.ts';
import { lineLogger } from '../../support/output/mount-logger.ts';
import { FILE, InodeKernel } from './inode-kernel.ts';

const RUN_MS = 500;
const INIT = { maxWriteBytes: 4096, maxReadaheadBytes: 0, maxBackground: 8, congestionThreshold: 8 };
const EMPTY = Attr.decode(new Uint8Array());
const ROOT = { ...EMPTY, ino: 1, mode: S_IFDIR };

/**
 * Programs use a file through a model of the kernel and the real dispatcher, while another mount
 * changes it. Size, owner and content only count upwards. After a path walk or a lock, the kernel
 * must act on no lower number than the file had before.
 */
export class AttributesSimulation {
  readonly violations: string[] = [];
  readonly kernel: InodeKernel;
  readonly caches: KernelCaches;
  readonly fileSystem: FileSystem;
  readonly #timers = new VirtualTimers();
  readonly #random: Random;
  #file = { ...EMPTY, ino: FILE, mode: S_IFREG, size: 100 };
  #isLeased = false;
  #hasWriter = false;
  #listener: InvalidationListener = () => {};
  #invalidated: (() => Promise<void>) | undefined;

  constructor(seed: number) {
    const timers = this.#timers;
    timers.skipTurns();
    this.#random = seededRandom(seed);
    const [channel, fileSystem] = [new InodeKernel(timers, this.#random), this.#fileSystem() as FileSystem];
    const caches = kernelCaches({ channel, fileSystem, timers, progress: (id) => channel.progress(id) });
    const logger = lineLogger('warn', (line) => this.violations.push(line));
    const dispatcher = new Dispatcher(
      { channel, fileSystem, logger, caches },
      { init: INIT, attrTimeoutMs: 1000 },
    );
    channel.receive = (request) => dispatcher.receive(request, () => {});
    channel.receive(fuseRequest(OPCODE.INIT, initBody(undefined, 40, 7, INIT_FLAG2.DIRECT_IO_ALLOW_MMAP)));
    [this.kernel, this.caches, this.fileSystem] = [channel, caches, fileSystem];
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
    await this.#timers.resolve(Promise.all(programs));
    await this.#timers.advance(1000);
    this.#check('a later read', await this.#timers.resolve(kernel.readPage(12)), this.#file.size);
  }

  async #open(thread: number): Promise<void> {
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
    while (this.#timers.nowMs() < RUN_MS) {
      await this.#timers.sleep(this.#random.next() * pauseMsMax);
      await step();
    }
  }

  /** Another mount appends, changes the owner, or only sets the times. */
  #change(): void {
    const isReset = this.#random.below(10) === 0;
    const reset = isReset ? { isUnchanged: () => false, inos: [FILE as Ino].values() } : undefined;
    if (this.#isLeased) this.#listener([{ ino: FILE as Ino, data: true }], reset);
    this.#isLeased = false;
    const [{ size, uid }, kind] = [this.#file, this.#random.below(4)];
    this.#file = { ...this.#file, size: size + Number(kind === 0), uid: uid + Number(kind === 1) };
    this.#file.dataVersion = this.#file.size;
  }

  /** The recall may come with the answer of the leader. */
  async #fetch(): Promise<Attr> {
    if (this.#isLeased) return this.#file;
    await this.#timers.sleep(this.#random.next() * 3);
    const attr = this.#file;
    this.#isLeased = true;
    if (this.#random.below(6) === 0 && this.#timers.nowMs() < RUN_MS) this.#change();
    return attr;
  }

  #fileSystem(): Partial<FileSystem> {
    const cached = () => (this.#isLeased ? this.#file : undefined);
    return {
      tryLookup: cached,
      tryGetattr: (ino) => (ino === FILE ? cached() : ROOT),
      lookup: () => this.#fetch(),
      getattr: async (_ctx, ino) => (ino === FILE ? await this.#fetch() : ROOT),
      setattr: () => this.#fetch(),
      open: async ({ caller }) => ({ handle: caller.pid, keepCache: true, directIo: false, lockable: true }),
      read: async (_ctx, _ino, _handle, _offset, length) => [
        u32s((await this.#fetch()).size).subarray(0, length),
      ],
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
