import type { Ino } from '../../../src/base/ids.ts';
import { SetMap } from '../../../src/base/set-map.ts';
import type { FileHandle, FileSystem, OpContext } from '../../../src/ports/file-system.ts';
import type { Channel } from '../channel.ts';
import type { KernelNames } from '../kernel-names.ts';
import { encodeStore } from '../protocol/notices.ts';
import type { KernelAttributes } from './kernel-attributes.ts';
import type { Notices } from './page-notices.ts';
import type { ToldSizes } from './told-sizes.ts';

interface GrownFilesComponents {
  readonly attributes: KernelAttributes;
  readonly channel: Pick<Channel, 'notify'>;
  readonly fileSystem: Pick<FileSystem, 'getattr' | 'read'>;
  readonly names: Pick<KernelNames, 'withdraw'>;
  readonly notices: Notices;
  readonly sizes: Pick<ToldSizes, 'before'>;
}

/**
 * Tells the kernel the new size of a file whose reader has got a lock.
 *
 * copy_file_range(2), sendfile(2), splice(2) and page faults use the kernel's size, and never ask
 * for it. Only FUSE_NOTIFY_STORE raises it, so the last byte is stored. That byte could replace one
 * that a program writes into the same page. So the file must not be open for writing here.
 */
export class GrownFiles {
  readonly #c: GrownFilesComponents;
  readonly #writers = new SetMap<number, FileHandle>();
  /** The end of the last store of each file, while it is under way. */
  readonly #stores = new Map<number, Promise<void>>();

  constructor(components: GrownFilesComponents) {
    this.#c = components;
  }

  hasWriter(ino: number): boolean {
    return this.#writers.has(ino);
  }

  /** The open may be answered when the result has resolved. */
  addWriter(ino: number, handle: FileHandle): Promise<void> | undefined {
    this.#writers.add(ino, handle);
    return this.#stores.get(ino);
  }

  released(ino: number, handle: FileHandle): void {
    this.#writers.remove(ino, handle);
  }

  /** Never rejects, because the lock is held. The reader will meet the same error. */
  async locked(ctx: OpContext, ino: Ino, handle: FileHandle): Promise<void> {
    if (this.hasWriter(ino) || this.#c.attributes.revalidationOf(ino) === undefined) return;
    const store = Promise.resolve(this.#stores.get(ino))
      .then(() => this.#store(ctx, ino, handle))
      .catch(() => undefined);
    this.#stores.set(ino, store);
    await store;
    if (this.#stores.get(ino) === store) this.#stores.delete(ino);
  }

  async #store(ctx: OpContext, ino: Ino, handle: FileHandle): Promise<void> {
    const { attributes, channel, fileSystem, names, notices, sizes } = this.#c;
    const attr = await fileSystem.getattr(ctx, ino, handle);
    if (!attributes.mayBeShorter(attr)) return;
    const last = Buffer.concat(await fileSystem.read(ctx, ino, handle, attr.size - 1, 1));
    if (last.length === 0) return;
    // A path walk without a LOOKUP could not wait for the notices.
    await names.withdraw(ino);
    await attributes.lengthen(attr, async () => {
      // A page from before has zeros behind the old end.
      await notices.dropPages(ino);
      await sizes.before(attr);
      await channel.notify(Buffer.concat([encodeStore(ino, 1, attr.size - 1), last]));
      // The byte may be old by now.
      await notices.dropPages(ino);
    });
  }
}
