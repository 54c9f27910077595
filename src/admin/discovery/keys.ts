import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import type { PeerRole } from '../../core/rules/access.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { ownUserName } from '../../io/os/own-account.ts';
import { loopbackAddresses, ownClusterAt, ownKeyFile } from '../../io/os/own-clusters.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { KeyRing } from '../../io/tls/key-ring.ts';
import { setProcessKeys } from '../../io/tls/process-keys.ts';
import { CliError } from '../../text/cli-error.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import { DEFAULT_DATA } from './cluster-choice.ts';
import { readCluster, readRun } from './run-state.ts';

/** Where processes find their keys. A key is never an argument, because all users see those. */

/** Throws CliError. */
function openKeys(file: string, role: PeerRole, name: string): KeyRing {
  try {
    return new KeyRing(new SystemTimers(), path.resolve(file), { role, name, keyId: '' });
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    throw new CliError(`no usable key in ${file}: ${error.message}`, 'see: ringfs key --help');
  }
}

/** Names the person at this machine, in the form of a server id. */
export function administratorName(): string {
  const user = ownUserName() ?? `uid-${process.geteuid?.()}`;
  const name = `${user}.${hostname()}`.replaceAll(/[^A-Za-z0-9._-]/g, '-');
  return name.replace(/^[^A-Za-z0-9]+/, '').slice(0, 63) || 'admin';
}

interface KeyFlags {
  readonly key?: string | undefined;
  readonly data?: string | undefined;
}

/**
 * The key file of a command for a running cluster. The servers of a data directory have the key
 * beside them. If nothing names a key, and `addresses` are those of the user's own `ringfs up`, its
 * key is taken. Undefined: there is none.
 */
export function keyFileFor(
  flags: KeyFlags,
  namesServers: boolean,
  addresses: readonly string[] = [],
): string | undefined {
  const { key, data = DEFAULT_DATA } = flags;
  if (key !== undefined) return key;
  const beside = ownKeyFile(data);
  const own = existsSync(beside) ? beside : undefined;
  const given = process.env[KEY_VARIABLE];
  if (!namesServers && readRun(path.resolve(data))?.insecure) return undefined;
  const named = namesServers ? given : (own ?? given);
  if (named !== undefined) return named;
  const local = ownClusterAt(addresses);
  if (local !== undefined) return local.keyFile;
  // The default directory is here by chance, so its key says nothing about other servers.
  return !namesServers || flags.data !== undefined || hasServerAt(data, addresses) ? own : undefined;
}

function hasServerAt(data: string, addresses: readonly string[]): boolean {
  const servers = ifReadable(() => readCluster(path.resolve(data)))?.servers ?? [];
  return servers.some(({ address }) => loopbackAddresses(addresses).includes(address));
}

/**
 * Gives this process its keys. With the key of the cluster, it is `role` and `name`. Throws
 * CliError.
 *
 * The variable then names the same file, or none. The library and child processes fall back on it,
 * and must not get the rights of another key.
 */
export function useKeys(file: string | undefined, role: PeerRole, name: string): KeyRing | undefined {
  const keys = file === undefined ? undefined : openKeys(file, role, name);
  setProcessKeys(keys);
  if (file === undefined) delete process.env[KEY_VARIABLE];
  else process.env[KEY_VARIABLE] = path.resolve(file);
  return keys;
}

/** The file that useKeys() was given. */
export const keyFileInUse = (): string | undefined => process.env[KEY_VARIABLE];

/** Gives this process the keys for a command of an administrator. Throws CliError. */
export const useAdministratorKeys = (file: string | undefined): KeyRing | undefined =>
  useKeys(file, 'admin', administratorName());
