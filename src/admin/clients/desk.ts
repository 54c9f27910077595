import { ClusterKey } from '../../io/tls/cluster-key.ts';
import { contentKeyLine } from '../../io/tls/content-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { readKeyFile } from '../../io/tls/key-ring.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { warn } from '../../text/terminal-text.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { type ClusterFlags, clientOf } from '../discovery/find-servers.ts';
import { keyFileInUse } from '../discovery/keys.ts';
import type { Session } from '../file-session.ts';

interface Keys {
  readonly clusterKey: ClusterKey;
  readonly contentKey: string | undefined;
}

/** What the work on names needs from its process, which is a command or a gateway. */
export interface Desk {
  /** Its time limit begins with this call. */
  cluster(): ClusterClient;
  /** Throws CliError. */
  keys(): Keys;
  /** Reports a step or a warning. */
  tell(text: string): void;
  /** Undefined: the work opens a session of its own. */
  readonly session?: Session;
}

export interface DeskFlags extends ClusterFlags {
  /** Default: the cluster that the flags choose, the key file in use, and standard error. */
  readonly desk?: Desk;
}

export const deskOf = (flags: DeskFlags): Desk =>
  flags.desk ?? { cluster: () => clientOf(flags), keys: clusterKeyInUse, tell: warn };

export function clusterKeyInUse(): Keys {
  const file = keyFileInUse();
  if (file === undefined) throw usageError('clients need a cluster with a key', 'name its file with --key');
  try {
    const text = readKeyFile(file);
    return { clusterKey: ClusterKey.parse(text), contentKey: contentKeyLine(text) };
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    throw new CliError(`${file} has no key of a cluster: ${error.message}`, 'only that key makes others');
  }
}
