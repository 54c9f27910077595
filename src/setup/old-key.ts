import { existsSync } from 'node:fs';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { readKeyFile } from '../io/tls/key-ring.ts';
import { CliError } from '../text/cli-error.ts';
import { KEY_VARIABLE } from '../text/settings.ts';
import { keyFileOf } from './layout.ts';

/** The key of a cluster that is restored from a backup. */
export interface OldKey {
  readonly file: string;
  readonly text: string;
  /** Two, if the file is from the time of a replacement. */
  readonly fingerprints: readonly string[];
  readonly hasContentKey: boolean;
  /** The machine has it already where a server needs it. */
  readonly isInPlace: boolean;
}

/** Also gives the key to this process. Undefined if nothing names one. Throws CliError. */
export function findOldKey(named: string | undefined): OldKey | undefined {
  const place = keyFileOf('server');
  const file = named ?? (existsSync(place) ? place : process.env[KEY_VARIABLE] || undefined);
  const keys = useAdministratorKeys(file);
  if (file === undefined || keys === undefined) return undefined;
  if (keys.clusterKey === undefined) {
    throw new CliError(`${file} is the key of a client`, `name a copy of ${place} from a server`);
  }
  const text = readKeyFile(file);
  return {
    file,
    text,
    fingerprints: keys.clusterKey.fingerprints,
    hasContentKey: keys.contentKey !== undefined,
    isInPlace: isAt(place, text),
  };
}

function isAt(file: string, text: string): boolean {
  try {
    return readKeyFile(file) === text;
  } catch {
    // The check of the machine refuses such a file.
    return false;
  }
}
