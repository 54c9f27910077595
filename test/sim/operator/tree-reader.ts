import { type BlockId, type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../src/base/limits.ts';
import { isDirectory, O_RDONLY } from '../../../src/base/posix.ts';
import type { Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import type { PathUser } from '../../support/mount/path-user.ts';
import { bytes, ROOT, text } from '../../support/mount/vfs-fixture.ts';
import type { FoundFile } from './ledger.ts';
import { type Mount, outcomeOf } from './mount.ts';
import type { Site } from './site.ts';

interface Tree {
  readonly meta: MetaService;
  readonly user: PathUser;
}

/** A new mount, which has nothing in its cache. */
export class TreeReader {
  readonly mount: Mount;
  readonly #site: Site;
  #missing: BlockId[] = [];

  constructor(site: Site) {
    this.#site = site;
    const name = `auditor${site.world.moment()}`;
    this.mount = site.mount({ name, worksAhead: false, onMissing: (id) => this.#missing.push(id) });
  }

  /** Without `moment`: the present. */
  read(moment?: Snapshot): Promise<FoundFile[]> {
    const { mount } = this;
    const past = moment && mount.meta.snapshots.open(moment);
    const tree = past ? { meta: past, user: mount.userOf(past) } : { meta: mount.meta, user: mount };
    return this.#directory(tree, ROOT_INO, '');
  }

  async close(): Promise<void> {
    await this.mount.meta.close();
    this.#site.world.kill(this.mount.process);
  }

  async #directory(tree: Tree, directory: Ino, prefix: string): Promise<FoundFile[]> {
    const files: Promise<FoundFile[]>[] = [];
    for (let after = bytes(''), end = false; !end; ) {
      const page = await tree.meta.readdir(directory, after, READDIR_ENTRIES_MAX, true);
      for (const { name, ino } of page.entries) {
        files.push(this.#entry(tree, ino as Ino, `${prefix}/${text(name)}`));
      }
      after = page.entries.at(-1)?.name ?? after;
      end = page.end;
    }
    return (await Promise.all(files)).flat();
  }

  async #entry(tree: Tree, ino: Ino, path: string): Promise<FoundFile[]> {
    const { meta, user } = tree;
    if (isDirectory(await meta.getattr(ino))) return await this.#directory(tree, ino, path);
    const { world, ring, wentBack } = this.#site;
    const { handle } = await user.vfs.open(ROOT, ino, O_RDONLY);
    const read = user.read({ ino, handle });
    const outcome = await outcomeOf(read);
    await user.vfs.release(ino, handle);
    // The moment may have expired.
    if (outcome === 'ok' || (outcome === 'ESTALE' && meta.isPast)) {
      return [{ path, ino, content: await read }];
    }
    const isGivenUp =
      wentBack && this.#missing.length > 0 && this.#missing.every((id) => ring.collected.has(id));
    world.expect(isGivenUp, 'unreadable', `${path} gives ${outcome}`);
    return [{ path, ino, content: undefined }];
  }
}
