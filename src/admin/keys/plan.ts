import type { ServerKeys } from '../../gen/ringfs/v1/keys.ts';
import { CliError } from '../../text/cli-error.ts';

/** What the key files say about a replacement. They are its only state, so a command can go on. */

export interface KeyFiles {
  /** The key file of the command, with its fingerprints. */
  readonly file: string;
  readonly own: readonly string[];
  /** The new key that an interrupted command has left beside `file`. */
  readonly draft: string | undefined;
  readonly servers: readonly ServerKeys[];
}

export interface Replacement {
  readonly old: string;
  /** Undefined: no replacement is under way. */
  readonly next: string | undefined;
}

const BY_HAND =
  'a Secret of Kubernetes or another read-only file is replaced by hand: see ringfs key rotate --help';

function replacementIn({ own, draft, servers }: KeyFiles): Replacement {
  const [first = '', second] = own;
  if (second !== undefined) return { old: second, next: first };
  const pairs = servers.map(({ accepted }) => accepted).filter((accepted) => accepted.length > 1);
  const unfinished = pairs.find(([newest]) => newest === first);
  if (unfinished !== undefined) return { old: unfinished[1]!, next: first };
  // A draft that no server has taken may have been stolen together with the old key.
  return { old: first, next: pairs.some(([newest]) => newest === draft) ? draft : undefined };
}

/** Throws CliError if a server has a key that the command lacks. */
export function replacementOf(files: KeyFiles): Replacement {
  const { old, next } = replacementIn(files);
  const fitting = next === undefined ? [old] : [old, `${next},${old}`, next];
  const others = files.servers.filter(({ accepted }) => !fitting.includes(accepted.join()));
  if (others.length === 0) return { old, next };
  const [{ id, accepted }] = others as [ServerKeys];
  throw new CliError(
    `${id} has the keys ${accepted.join(' and ')}, but ${files.file} has ${files.own.join(' and ')}`,
    `run this command on ${id}, or copy the lines of its key file that begin with rfs1. into ${files.file}`,
  );
}

/** Throws CliError unless each server can do its part. `kept` is the key that is to remain. */
export function checkServers(servers: readonly ServerKeys[], kept: string | undefined): void {
  for (const { id, accepted, obstacle, writeProblem } of servers) {
    if (obstacle !== undefined) throw new CliError(`${id} cannot change its keys: ${obstacle}`);
    if (writeProblem === undefined || accepted.join() === kept) continue;
    throw new CliError(
      `${id} ${writeProblem}`,
      `under systemd, give /etc/ringfs/cluster.key the mode 640 and the group ringfs, and run: systemctl restart ringfs-server\n  ${BY_HAND}`,
    );
  }
}
