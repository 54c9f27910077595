import type { ClientRights, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { CliError } from '../../text/cli-error.ts';

/** The rights that `ringfs client add` asks for, and what it says about them. */

export type Rights = Pick<ClientRights, 'readOnly' | 'squash' | 'subtree'>;

export interface RightsFlags {
  readonly readOnly?: boolean;
  readonly readWrite?: boolean;
  /** False: --no-squash. */
  readonly squash?: Owner | false;
  readonly root?: boolean;
  readonly path?: string;
}

/**
 * Each flag replaces one right, and the others stay. `before` is undefined for a new client. A
 * subtree with inode 0 asks the leader for the directory at its path.
 */
export function wantedRights(before: Rights | undefined, flags: RightsFlags): Rights {
  const { readOnly = before?.readOnly ?? false, readWrite = false, squash = before?.squash } = flags;
  const path = flags.path?.replace(/^\/+/, '/');
  const named = path === undefined ? before?.subtree : { path, ino: 0 };
  return {
    readOnly: readOnly && !readWrite,
    squash: squash === false || flags.root === true ? undefined : squash,
    subtree: path === '/' ? undefined : named,
  };
}

interface RightsChange {
  /** Undefined: the client is new. */
  readonly before: (Rights & Pick<ClientRights, 'credentials'>) | undefined;
  readonly wanted: Rights;
  /** As the leader has stored them. Undefined: the client was revoked meanwhile. */
  readonly granted: Rights | undefined;
}

/** One line for the administrator. Throws CliError if the new key must not be handed out. */
export function rightsNotice(name: string, { before, wanted, granted }: RightsChange): string {
  if (granted === undefined) throw new CliError(`${name} was revoked meanwhile`, 'see: ringfs client list');
  const keptIno = wanted.subtree?.ino ?? 0;
  // A leader of release 0.1 looks the path up again.
  if (keptIno !== 0 && keptIno !== granted.subtree?.ino) {
    throw new CliError(
      `${name} has no valid key now: its directory was moved or removed, and another one has its path`,
      'add the client again, and name its directory with --path',
    );
  }
  const now = `${name} may ${describeRights(granted)}`;
  if (before === undefined) return now;
  const ended = endedText(before.credentials?.all.length ?? 1);
  const sameDirectory = before.subtree?.ino === granted.subtree?.ino;
  if (sameDirectory && describeRights(before) === describeRights(granted)) {
    return `${now}, as before${ended}`;
  }
  const earlier =
    describeRights(before) === describeRights(granted)
      ? 'it had another directory of that name'
      : `it could ${describeRights(before)}`;
  return `${isWider(before, granted) ? 'MORE RIGHTS: ' : ''}${now}; before, ${earlier}${ended}`;
}

function endedText(credentials: number): string {
  if (credentials === 0) return '';
  return credentials === 1
    ? '; its earlier key has ended'
    : `; its ${credentials} earlier keys and tokens have ended`;
}

const ownerText = ({ squash }: Rights): string =>
  squash === undefined ? '' : ` as ${squash.uid}:${squash.gid}`;

export const describeRights = (rights: Rights): string =>
  `${rights.readOnly ? 'only read' : 'read and write'} ${rights.subtree?.path ?? 'all files'}${ownerText(rights)}`;

/** Whether `after` may allow more than `before`. Any other directory or owner counts. */
const isWider = (before: Rights, after: Rights): boolean =>
  (before.readOnly && !after.readOnly) ||
  (before.subtree !== undefined && before.subtree.ino !== after.subtree?.ino) ||
  (before.squash !== undefined && ownerText(before) !== ownerText(after));
