import { FsError } from '../../src/base/errno.ts';
import type { HistoryComponents } from '../../src/client/files/history/components.ts';
import { History } from '../../src/client/files/history/history.ts';
import { followedNames } from '../../src/client/files/history/past.ts';
import type { Version } from '../../src/client/tree/differences.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { haveSameContent } from './copy-inode.ts';
import { closing } from './descriptors.ts';
import type { KeylessMount } from './keyless-mount.ts';
import { MountedCopier } from './mounted-copier.ts';
import { MountedPast } from './mounted-past.ts';
import { mounted } from './mounted-tree.ts';

function haveSameBytes(first: Version, second: Version): boolean {
  const open = ({ tree, attr }: Version): number => mounted(tree).openToRead(attr.ino);
  return closing(open(first), (a) => closing(open(second), (b) => haveSameContent(a, b, first.attr.size)));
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
  let otherOwners = 0;
  const components: HistoryComponents = {
    present,
    snapshots: past,
    versions: past,
    blocks: undefined,
    random: systemRandom,
    owner: { uid, gid },
    squash: undefined,
    readOnly: mount.entry.flags.includes('ro') ? 'the mount is read-only' : undefined,
    ownRights: {
      isRoot: uid === 0,
      permits: ({ tree, attr }, wanted) => mounted(tree).permits(attr, wanted),
    },
    ownCopier: (c, survey, staging) => new MountedCopier(c, survey, staging, () => otherOwners++),
    haveSameBytes,
  };
  // The copies get their modes later, and must be open to their owner until then.
  const umask = process.umask(0o077);
  try {
    await work(new History(components));
    return otherOwners;
  } finally {
    process.umask(umask);
    past.release();
    present.release();
  }
}
