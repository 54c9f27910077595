import { chmodSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { IDENTITY_FILE, migrationRefusal } from '../../admin/old-release.ts';
import { toHex } from '../../base/bytes.ts';
import type { ReadableVersions } from '../../base/format-version.ts';
import { crc32 } from '../../content/checksum.ts';
import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { RENEWAL_FILE } from '../../io/rocksdb/store-renewal.ts';
import { CliError } from '../../text/cli-error.ts';
import { problemsOf, refuseVersion } from '../../text/json-file.ts';

/**
 * ringfs.json in the data directory of a server. It keeps other servers and clusters from using the
 * data.
 */

/** The next format is 3: RingFS 0.1.0 has used 2 for what came before this one. */
const FORMAT = 1;
const VERSIONS: ReadableVersions = { oldest: FORMAT, newest: FORMAT };
const INSTANCE_BYTES = 16;
const PRIVATE_MODE = 0o700;
/** Folders of the roles. */
const CONTENTS = ['meta', 'block'];
const METADATA_NAMES = ['log', 'wal', 'CURRENT', RENEWAL_FILE];

export interface Identity {
  readonly clusterId: string;
  readonly serverId: string;
}

export interface StoredIdentity extends Identity {
  /** Id of this instance of the directory. */
  readonly instanceId: string;
  /**
   * Recorded before this server first takes part in Raft, and undefined until then. Empty if the
   * server joined or was loaded from a dump.
   */
  readonly initialMembers: InitialMembers | undefined;
}

/** The file is damaged. */
class UnknownOwnerError extends CliError {}

const schema = z.strictObject({
  format: z.literal(FORMAT),
  clusterId: z.string(),
  serverId: z.string(),
  instanceId: z.string().min(1),
  initialMembers: z.record(z.string(), z.string()).optional(),
  checksum: z.string(),
});

/** The owner of `dir`; undefined if it is unclaimed. Throws CliError. */
export function storedIdentity(dir: string): StoredIdentity | undefined {
  const file = path.join(dir, IDENTITY_FILE);
  return existsSync(file) ? read(file) : undefined;
}

/** A part of the metadata suffices. A disk that is not mounted shows none. */
export function holdsMetadata(data: string): boolean {
  return METADATA_NAMES.some((name) => existsSync(path.join(data, 'meta', name)));
}

/** Whether `data` has the data of a server, and its ringfs.json is damaged or missing. */
export function lacksIdentity(data: string): boolean {
  if (migrationRefusal(data) !== undefined) return false;
  try {
    return (
      storedIdentity(data) === undefined &&
      (holdsMetadata(data) || existsSync(path.join(data, 'block', 'pin.json')))
    );
  } catch (error) {
    if (error instanceof UnknownOwnerError) return true;
    throw error;
  }
}

/** This server has taken part in Raft and still has its metadata. */
export function isMember(dir: string, found: StoredIdentity | undefined): boolean {
  return found?.initialMembers !== undefined && holdsMetadata(dir);
}

/** `dir` was claimed but never had data, so another server may claim it. */
export function isUnused(dir: string, found: StoredIdentity): boolean {
  return found.initialMembers === undefined && !holdsMetadata(dir) && !holds(dir, 'block');
}

const holds = (dir: string, name: string): boolean => existsSync(path.join(dir, name));

/** Claims an empty directory, or checks that it belongs to this server. Throws CliError. */
export function claimDataDirectory(dir: string, { clusterId, serverId }: Identity): StoredIdentity {
  const file = path.join(dir, IDENTITY_FILE);
  makePrivate(dir);
  if (!existsSync(file)) {
    if (CONTENTS.some((name) => holds(dir, name))) {
      throw new CliError(
        `${dir} has the data of a server, but ${file} is missing, so its owner is unknown`,
        'restore the file; or use an empty --data directory, with --rejoin if this server is a member',
      );
    }
    return createInstance(dir, { clusterId, serverId });
  }
  const found = read(file);
  if (found.clusterId === clusterId && found.serverId === serverId) return found;
  if (isUnused(dir, found)) return createInstance(dir, { clusterId, serverId });
  if (found.clusterId !== clusterId) {
    throw new CliError(
      `${dir} belongs to the cluster '${found.clusterId}', not to '${clusterId}'`,
      'use that cluster with --cluster-id, or another --data directory',
    );
  }
  throw new CliError(
    `${dir} belongs to the server '${found.serverId}', not to '${serverId}'`,
    'use another --data directory',
  );
}

/** The directory has the content of all files, whatever their permissions in the mount are. */
function makePrivate(dir: string): void {
  mkdirSync(dir, { recursive: true, mode: PRIVATE_MODE });
  try {
    chmodSync(dir, PRIVATE_MODE);
  } catch (error) {
    // The directory has another owner, such as a volume of a container. That owner sets its
    // permissions.
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
  }
}

/** Starts a new instance, which no cluster knows. The directory must not have metadata. */
export function createInstance(dir: string, { clusterId, serverId }: Identity): StoredIdentity {
  const claimed = { clusterId, serverId, instanceId: newInstanceId(), initialMembers: undefined };
  storeIdentity(dir, claimed);
  return claimed;
}

/** Makes this instance a member. From now on it must not start without its metadata. */
export function recordInitialMembers(
  dir: string,
  claimed: StoredIdentity,
  initialMembers: InitialMembers,
): StoredIdentity {
  const recorded = { ...claimed, initialMembers };
  storeIdentity(dir, recorded);
  return recorded;
}

export const newInstanceId = (): string => toHex(systemRandom.bytes(INSTANCE_BYTES));

/** Durable when it returns, so that data never lies in an unclaimed directory. */
export function storeIdentity(dir: string, identity: StoredIdentity): void {
  const { clusterId, serverId, instanceId, initialMembers } = identity;
  const content = { format: FORMAT, clusterId, serverId, instanceId, initialMembers };
  const sealed = { ...content, checksum: checksumOf(content) };
  writeStateFileSync(path.join(dir, IDENTITY_FILE), `${JSON.stringify(sealed, null, 2)}\n`);
}

/** Without a checksum, a damaged instance id would look like another instance. */
export function checksumOf(content: object): string {
  const text = new TextEncoder().encode(JSON.stringify(content));
  return crc32(text).toString(16).padStart(8, '0');
}

/** The checksum is that of the present format, so the number is no later one. */
function hasDamagedFormat(raw: unknown): boolean {
  if (typeof raw !== 'object' || raw === null) return false;
  const { checksum, ...content } = raw as Record<string, unknown>;
  return !('format' in content) || checksum === checksumOf({ ...content, format: FORMAT });
}

function read(file: string): StoredIdentity {
  const unmigrated = migrationRefusal(path.dirname(file));
  if (unmigrated !== undefined) throw unmigrated;
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    throw new CliError(`cannot read ${file}: ${(error as Error).message}`, 'check its owner and permissions');
  }
  try {
    const raw: unknown = JSON.parse(text);
    if (!hasDamagedFormat(raw)) refuseVersion(file, raw, VERSIONS);
    const { checksum, ...content } = schema.parse(raw);
    if (checksum !== checksumOf(content)) throw new Error('its checksum is wrong');
    const { clusterId, serverId, instanceId, initialMembers } = content;
    return { clusterId, serverId, instanceId, initialMembers };
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new UnknownOwnerError(
      `${file} is damaged: ${problemsOf(error)}`,
      'start this server with its usual settings, and it writes the file again',
    );
  }
}
