import { concatBytes } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { PACKED_FILE_BYTES_MAX } from '../../../src/base/limits.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { FileHandle } from '../../../src/ports/file-system.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { newNode, type OracleNode, writeAt } from '../../support/oracles/tree-oracle.ts';
import { Violation } from '../harness/world.ts';

/** All content is cut from these bytes. */
const NOISE = seededRandom(1).bytes(4 * PACKED_FILE_BYTES_MAX);

/** A file as it should be. */
export interface ModelFile {
  readonly ino: Ino;
  readonly parent: Ino;
  /** The name of `parent`. Undefined for the root. */
  readonly directory: string | undefined;
  readonly name: Uint8Array;
  readonly node: OracleNode;
}

/** A program on one mount. It makes files in new directories, and uses those of all. */
export class User {
  readonly #vfs: Vfs;
  #directory = ROOT_INO;
  #directoryName: string | undefined;
  readonly #random: Random;
  /** Handles that stay open, so that the mount keeps the layouts. */
  readonly #kept = new Map<Ino, FileHandle>();
  #made = 0;

  constructor(vfs: Vfs, random: Random) {
    this.#vfs = vfs;
    this.#random = random;
  }

  /** The next files go into a new directory. No other mount has used it, so it gets delegated. */
  async enter(name: string): Promise<void> {
    this.#directory = (await this.#vfs.mkdir(ROOT, ROOT_INO, bytes(name), 0o755)).ino as Ino;
    this.#directoryName = name;
  }

  /** A few `large` files fill a batch. */
  async make(large = false): Promise<ModelFile> {
    const [parent, name] = [this.#directory, bytes(`f${++this.#made}`)];
    const { attr, handle } = await this.#vfs.create(ROOT, parent, name, 0o644, O_RDWR);
    const file = {
      ino: attr.ino as Ino,
      parent,
      directory: this.#directoryName,
      name,
      node: newNode('file', 0o644),
    };
    await this.#write(file, handle, 0, large);
    await this.#close(file, handle);
    return file;
  }

  /** Overwrites, truncates or replaces the content, or copies a part of `source` into it. */
  async change(file: ModelFile, source: ModelFile): Promise<void> {
    const { ino, node } = file;
    const { handle } = await this.#vfs.open(ROOT, ino, O_RDWR);
    const kind = (['write', 'truncate', 'replace', 'copy'] as const)[this.#random.below(4)];
    const offset = kind === 'replace' ? 0 : this.#random.below(node.content.length + 1);
    if (kind === 'truncate' || kind === 'replace') {
      await this.#vfs.setattr(ROOT, ino, { size: offset });
      node.content = node.content.slice(0, offset);
    }
    if (kind === 'write' || kind === 'replace') await this.#write(file, handle, offset);
    if (kind === 'copy' && source !== file) {
      const opened = await this.#vfs.open(ROOT, source.ino, 0);
      const from = {
        ino: source.ino,
        handle: opened.handle,
        offset: this.#random.below(source.node.content.length),
      };
      const length = await this.#vfs
        .copyFileRange(ROOT, from, { ino, handle, offset }, 50_000)
        .catch((error: unknown) => {
          // The kernel would copy the bytes.
          if (error instanceof FsError && error.code === 'EOPNOTSUPP') return 0;
          throw error;
        });
      writeAt(node, offset, source.node.content.subarray(from.offset, from.offset + length));
      await this.#close(source, opened.handle);
    }
    await this.#close(file, handle);
  }

  /** Throws Violation if the file has other content than the model. */
  async check(file: ModelFile): Promise<void> {
    const { ino, node } = file;
    const handle = this.#kept.get(ino) ?? (await this.#vfs.open(ROOT, ino, 0)).handle;
    this.#kept.set(ino, handle);
    const found = concatBytes(await this.#vfs.read(ROOT, ino, handle, 0, node.content.length + 1));
    if (Buffer.compare(found, node.content) !== 0) {
      throw new Violation('content', `inode ${ino} has wrong bytes`);
    }
    if (this.#random.below(2) === 0) await this.letGo(file);
  }

  async letGo(file: ModelFile): Promise<void> {
    const handle = this.#kept.get(file.ino);
    this.#kept.delete(file.ino);
    if (handle !== undefined) await this.#close(file, handle);
  }

  async remove({ ino, parent, name }: ModelFile): Promise<void> {
    await this.#vfs.unlink(ROOT, parent, name);
    this.#vfs.forget(ino, 1);
  }

  async #write({ ino, node }: ModelFile, handle: FileHandle, offset: number, large = false): Promise<void> {
    const bytesMax = large ? PACKED_FILE_BYTES_MAX : 24_000;
    const length =
      1 + this.#random.below(this.#random.below(16) === 0 ? 2 * PACKED_FILE_BYTES_MAX : bytesMax);
    const from = this.#random.below(NOISE.length - length);
    const data = NOISE.subarray(from, from + length);
    await this.#vfs.write(ROOT, ino, handle, offset, data);
    writeAt(node, offset, data);
  }

  /** The mount keeps data for which there was no space, so the program tries again. */
  async #close({ ino }: ModelFile, handle: FileHandle): Promise<void> {
    for (;;) {
      try {
        await this.#vfs.flush(ROOT, ino, handle);
        return await this.#vfs.release(ino, handle);
      } catch (error) {
        if (!(error instanceof FsError) || (error.code !== 'ENOSPC' && error.code !== 'EAGAIN')) throw error;
      }
    }
  }
}
