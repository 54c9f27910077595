import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { fileType, isDirectory, S_IFBLK, S_IFCHR } from '../../../base/posix.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import { knownLevel, LEVEL } from '../../../core/namespace/level.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { VersionService } from '../../../ports/versions.ts';
import type { NamedValue } from '../../tree/inode-rows.ts';
import type { OwnRights } from '../../tree/restore/own-rights.ts';
import { type Asking, removalOf, visibleDeleted, visibleVersions } from '../../vfs/questions/past-answers.ts';
import { checkedMeta } from '../person/checked-meta.ts';
import { rightsOver } from '../person/tree-rights.ts';
import type { HistoryComponents } from './components.ts';
import { type Names, sightOf } from './past.ts';

/**
 * Gives the person of `c` the answers and the refusals that a mount gives to her commands. See
 * docs/internals/past.md.
 */
export function withRightsOfPerson(c: HistoryComponents): HistoryComponents {
  const { user } = c;
  if (user === undefined) return c;
  const owner = { uid: user.uid, gid: user.gid };
  return { ...c, owner, squash: undefined, versions: versionsOf(c, user), ownRights: rightsOf(c, user) };
}

function versionsOf(c: HistoryComponents, user: Identity): VersionService {
  const { versions } = c;
  const asking = async (names: Names, signal: AbortSignal | undefined, wanted = 0): Promise<Asking> => {
    const sight = await sightOf(c, user, names, signal, wanted);
    return { sight, versions, names, uid: user.uid, signal };
  };
  const refuse = (): never => {
    throw new FsError('EPERM', 'a person cannot do this');
  };
  return {
    async *versions(names, signal, before) {
      yield* visibleVersions(await asking(names, signal), before);
    },
    async *deleted(names, signal, after = EMPTY_BYTES) {
      yield* visibleDeleted(await asking(names, signal, R_OK | X_OK), after);
    },
    async beforeRemoval(names, signal) {
      const removal = await removalOf(await asking(names, signal, R_OK | X_OK));
      return removal.moment === 0 ? undefined : removal;
    },
    links: (question, signal) => versions.links(question, signal),
    // The journal would tell of directories that are closed to her.
    changed: async () => undefined,
    holding: (directory, work, signal) => versions.holding(directory, work, signal),
    forVisitor: refuse,
    setMilestone: refuse,
    noteBackup: refuse,
  };
}

function rightsOf({ present }: HistoryComponents, user: Identity): OwnRights {
  const mayRead = (tree: MetaService, attr: Attr): Promise<boolean> =>
    rightsOver(tree, user).permits(attr, isDirectory(attr) ? R_OK | X_OK : R_OK);
  const mayCopy = async (tree: MetaService, attr: Attr): Promise<boolean> =>
    fileType(attr) !== S_IFBLK && fileType(attr) !== S_IFCHR && (await mayRead(tree, attr));
  return {
    mayRead,
    mayCopy,
    mayFill: async (directory) =>
      await rightsOver(present, user).permits(await present.getattr(directory as Ino), W_OK | X_OK),
    mayWriteOver: async (attr) =>
      knownLevel(present.stamp) >= LEVEL.wholeContent &&
      (await rightsOver(present, user).permits(attr, R_OK | W_OK)),
    person: {
      user,
      mayCopy,
      remove: (entry) => rightsOver(present, user).remove(entry),
      async xattrsOf(tree, attr, signal) {
        const [checked, ino] = [checkedMeta(tree, user), attr.ino as Ino];
        const all: NamedValue[] = [];
        for (const name of attr.hasXattrs ? await checked.listxattr(ino, signal) : []) {
          // She may pass a directory above a file without the right to read it.
          const value = await checked.getxattr(ino, name, signal).catch(unless('EACCES'));
          if (value !== undefined) all.push({ name, value });
        }
        return all;
      },
    },
  };
}
