import { accessSync } from 'node:fs';
import { assert } from '../../src/base/assert.ts';
import { FsError } from '../../src/base/errno.ts';
import { fileType, S_IFBLK, S_IFCHR } from '../../src/base/posix.ts';
import type { HistoryComponents } from '../../src/client/files/history/components.ts';
import { History } from '../../src/client/files/history/history.ts';
import { followedNames } from '../../src/client/files/history/past.ts';
import type { Version } from '../../src/client/tree/differences.ts';
import type { CopierComponents, OwnCopier, OwnRights } from '../../src/client/tree/restore/own-rights.ts';
import type { StagingName } from '../../src/client/tree/staging.ts';
import { R_OK, W_OK, X_OK } from '../../src/core/access/permission.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import type { MetaService } from '../../src/ports/meta-service.ts';
import { haveSameContent } from './copy-inode.ts';
import { closing, tolerating } from './descriptors.ts';
import type { KeylessMount } from './keyless-mount.ts';
import { MountedCopier } from './mounted-copier.ts';
import { MountedPast } from './mounted-past.ts';
import { MountedTree } from './mounted-tree.ts';

function mounted(tree: MetaService): MountedTree {
  assert(tree instanceof MountedTree, 'a command without a key reads all trees through its mount');
  return tree;
}

class KernelRights implements OwnRights {
  /** Copies that have not got the old owner or group. */
  otherOwners = 0;
  readonly #present: MountedTree;
  readonly #isRoot: boolean;
  /** A file that closes after the survey must fail the copy, and not be missing in silence. */
  readonly #refused = new WeakMap<MetaService, Set<number>>();

  constructor(present: MountedTree, uid: number) {
    this.#present = present;
    this.#isRoot = uid === 0;
  }

  mayRead(tree: MetaService, attr: Attr): boolean {
    return mounted(tree).mayRead(attr);
  }

  mayCopy(tree: MetaService, attr: Attr): boolean {
    const isDevice = fileType(attr) === S_IFBLK || fileType(attr) === S_IFCHR;
    if ((this.#isRoot || !isDevice) && this.mayRead(tree, attr)) return true;
    this.#refused.set(tree, (this.#refused.get(tree) ?? new Set<number>()).add(attr.ino));
    return false;
  }

  mayFill(directory: number): boolean {
    return this.#permits(directory, W_OK | X_OK);
  }

  mayWriteOver({ ino }: Attr): boolean {
    return this.#permits(ino, R_OK | W_OK);
  }

  #permits(ino: number, wanted: number): boolean {
    const probe = (path: Buffer): boolean[] => [accessSync(path, wanted) === undefined];
    return tolerating(['EACCES'], () => this.#present.with(ino, probe)) !== undefined;
  }

  async haveSameBytes(first: Version, second: Version): Promise<boolean> {
    const open = ({ tree, attr }: Version): number => mounted(tree).openToRead(attr.ino);
    return closing(open(first), (a) => closing(open(second), (b) => haveSameContent(a, b, first.attr.size)));
  }

  copier(components: CopierComponents, staging: StagingName): OwnCopier {
    const { past } = components;
    return new MountedCopier(
      {
        ...components,
        past: mounted(past),
        present: this.#present,
        isAllowed: ({ ino }) => this.#refused.get(past)?.has(ino) !== true,
        onOtherOwner: () => this.otherOwners++,
      },
      staging,
    );
  }
}

/**
 * Runs `work` with the past of `path`, as far as the mount shows it to this process. Resolves with
 * the number of copies that have not got the old owner or group. Throws FsError.
 */
export async function withKeylessHistory(
  mount: KeylessMount,
  path: string,
  work: (history: History) => Promise<void>,
): Promise<number> {
  const { uid, gid, snapshotDirectory } = mount.about;
  if (snapshotDirectory.length === 0) throw new FsError('EOPNOTSUPP', 'this mount does not show the past');
  const present = mount.present();
  const past = new MountedPast(mount, await followedNames({ present }, path, undefined));
  const ownRights = new KernelRights(present, uid);
  const components: HistoryComponents = {
    present,
    snapshots: past,
    versions: past,
    blocks: undefined,
    random: systemRandom,
    owner: { uid, gid },
    squash: undefined,
    readOnly: mount.entry.flags.includes('ro') ? 'the mount is read-only' : undefined,
    ownRights,
  };
  // The copies get their modes later, and must be open to their owner until then.
  const umask = process.umask(0o077);
  try {
    await work(new History(components));
    return ownRights.otherOwners;
  } finally {
    process.umask(umask);
    past.release();
    present.release();
  }
}
