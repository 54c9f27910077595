import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { VersionService } from '../../../ports/versions.ts';
import { xattrsOf } from '../../tree/inode-rows.ts';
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
  return {
    ...c,
    owner: { uid: user.uid, gid: user.gid },
    squash: undefined,
    versions: versionsOf(c, user),
    ownRights: {
      isRoot: false,
      permits: ({ tree, attr }, wanted) => rightsOver(tree, user).permits(attr, wanted),
    },
    person: {
      user,
      remove: (entry) => rightsOver(c.present, user).remove(entry),
      // She may pass a directory above a file without the right to read it.
      xattrsOf: ({ tree, attr }, signal) => xattrsOf(checkedMeta(tree, user), attr, signal, 'EACCES'),
    },
  };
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
    unchanged: async () => undefined,
    holding: (directory, work, signal) => versions.holding(directory, work, signal),
    forVisitor: refuse,
    setMilestone: refuse,
    noteBackup: refuse,
  };
}
