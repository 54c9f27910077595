import fs from 'node:fs';
import path from 'node:path';
import { MIB } from '../../base/limits.ts';
import { type SharedMemory, TakeoverError } from '../../ports/shared-memory.ts';
import { memoryLimit } from './cgroups.ts';
import { loadKoffi } from './own-functions.ts';

const PROT_READ_WRITE = 0x3;
const MAP_SHARED = 0x1;
/** The kernel fails a copy into an absent page once the process has got SIGKILL. */
const MAP_POPULATE = 0x8000;
/** MAP_PRIVATE, MAP_FIXED, MAP_ANONYMOUS and MAP_NORESERVE. */
const MAP_ZEROS_IN_PLACE = 0x4032;
const ENDING = '.mem';
/** Of a larger file system, other programs need no larger share than of one with this size. */
const SHARED_BYTES_MAX = 1024 * MIB;
/**
 * Shared memory outlives a worker, so a successor must fit beside it. The limit of the cgroup is
 * read each time, because it may have been lowered since the process divided its budget.
 */
const CGROUP_PART_MAX = 1 / 4;

const UNMAPPED = new FinalizationRegistry<() => unknown>((freeAddresses) => freeAddresses());

interface Mapping {
  readonly bytes: Uint8Array;
  unmap(): void;
}

interface SystemCalls {
  allocate(fd: number, bytes: number): boolean;
  map(fd: number, bytes: number): Mapping | undefined;
}

function bindSystemCalls(): SystemCalls {
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const fallocate = libc.func('int posix_fallocate(int, long, long)');
  const mmap = libc.func('void *mmap(void *, size_t, int, int, int, long)');
  const munmap = libc.func('int munmap(void *, size_t)');
  return {
    allocate: (fd, bytes) => fallocate(fd, 0, bytes) === 0,
    map(fd, bytes) {
      const start: unknown = mmap(null, bytes, PROT_READ_WRITE, MAP_SHARED | MAP_POPULATE, fd, 0);
      // MAP_FAILED is the only result that is not aligned.
      if (koffi.address(start) % 2n !== 0n) return undefined;
      const buffer = koffi.view(start, bytes);
      // A socket may still send from a view. So the addresses stay valid until no view is left.
      const unmap = (): void => {
        mmap(start, bytes, PROT_READ_WRITE, MAP_ZEROS_IN_PLACE, -1, 0);
        UNMAPPED.register(buffer, munmap.bind(undefined, start, bytes));
      };
      return { bytes: new Uint8Array(buffer), unmap };
    },
  };
}

/** Shared memory as mapped files of a private folder, which should be on a tmpfs. */
export class MappedFolder implements SharedMemory {
  readonly #folder: string;
  readonly #system: SystemCalls;
  readonly #limit: typeof memoryLimit;
  readonly #mappings = new Map<string, Mapping>();

  /** Throws TakeoverError. */
  constructor(folder: string, limit = memoryLimit) {
    this.#folder = folder;
    this.#limit = limit;
    try {
      this.#system = bindSystemCalls();
    } catch (cause) {
      throw new TakeoverError('the optional package koffi is missing', { cause });
    }
  }

  names(): string[] {
    const files = fs.readdirSync(this.#folder).filter((file) => file.endsWith(ENDING));
    return files.map((file) => file.slice(0, -ENDING.length));
  }

  /** The file gets its name when it has its space. A store into a hole could raise SIGBUS. */
  create(name: string, bytes: number, sparedShare = 0): Uint8Array | undefined {
    const draft = path.join(this.#folder, 'draft');
    this.remove(name);
    try {
      if (sparedShare > 0 && !this.#spares(sparedShare, bytes)) return undefined;
      if (!withFile(draft, 'w', (fd) => this.#system.allocate(fd, bytes))) return undefined;
      fs.renameSync(draft, this.#pathOf(name));
      return this.open(name);
    } catch {
      // The file system has no inode left, or this process no descriptor.
      return undefined;
    } finally {
      fs.rmSync(draft, { force: true });
    }
  }

  /** Throws TakeoverError if the file is damaged. Other errors may pass. */
  open(name: string): Uint8Array | undefined {
    const known = this.#mappings.get(name);
    const file = this.#pathOf(name);
    if (known !== undefined || !fs.existsSync(file)) return known?.bytes;
    const mapping = withFile(file, 'r+', (fd) => this.#system.map(fd, fs.fstatSync(fd).size));
    if (mapping === undefined && fs.statSync(file).size === 0) throw new TakeoverError(`${file} is empty`);
    if (mapping === undefined) throw new Error(`there is no memory to map ${file}`);
    this.#mappings.set(name, mapping);
    return mapping.bytes;
  }

  remove(name: string): void {
    this.#mappings.get(name)?.unmap();
    this.#mappings.delete(name);
    fs.rmSync(this.#pathOf(name), { force: true });
  }

  /** Unmaps all regions, and leaves their files. */
  close(): void {
    for (const mapping of this.#mappings.values()) mapping.unmap();
    this.#mappings.clear();
  }

  #spares(share: number, bytes: number): boolean {
    const total = [...this.#mappings.values()].reduce((sum, each) => sum + each.bytes.length, bytes);
    if (total > (this.#limit()?.bytes ?? Number.POSITIVE_INFINITY) * CGROUP_PART_MAX) return false;
    const { blocks, bavail, bsize } = fs.statfsSync(this.#folder);
    // A tmpfs without a limit has 0 blocks.
    return blocks === 0 || bavail * bsize - bytes >= Math.min(blocks * bsize, SHARED_BYTES_MAX) * share;
  }

  #pathOf(name: string): string {
    return path.join(this.#folder, name + ENDING);
  }
}

function withFile<T>(file: string, flags: string, use: (fd: number) => T): T {
  const fd = fs.openSync(file, flags, 0o600);
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}
