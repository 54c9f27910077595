/** The folder in which mounts leave the changes that they could not send. See FORMAT.md. */
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { crc32 } from '../../content/checksum.ts';
import { Unsent } from '../../gen/ringfs/v1/unsent.ts';
import { draftOf, writeStateFileSync } from './state-file.ts';
import { userStateFolder } from './state-folder.ts';
import { syncDirectorySync } from './sync-directory.ts';

const MAGIC = Buffer.from('RINGFSU1');
const HEADER_BYTES = MAGIC.length + 4;

/** The ending of a file's name. `begun`: a replay has begun. `failed`: it has lost a change. */
export type UnsentState = 'unsent' | 'begun' | 'failed';

export interface UnsentFile {
  readonly path: string;
  readonly state: UnsentState;
}

/** Root's folder is not below /var/lib/ringfs, which belongs to the user of the server. */
export function unsentFolder(env: NodeJS.ProcessEnv = process.env): string {
  if (env['RINGFS_UNSENT_DIR']) return path.resolve(env['RINGFS_UNSENT_DIR']);
  if (process.geteuid?.() === 0) return '/var/lib/ringfs-unsent';
  return path.join(userStateFolder(), 'unsent');
}

/**
 * Returns the path of the new file, which is on the disk. It is synchronous, so that the mount
 * sends nothing meanwhile. Throws the errors of node:fs.
 */
export function writeUnsent(
  folder: string,
  unsent: Unsent,
  when: Date,
  state: UnsentState = 'unsent',
): string {
  const firstMade = fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
  checkOwner(folder);
  const body = Unsent.encode(unsent).finish();
  const header = Buffer.concat([MAGIC], HEADER_BYTES);
  header.writeUInt32BE(crc32(body), MAGIC.length);
  const name = path.join(folder, `${when.toISOString().replaceAll(':', '')}-${randomUUID().slice(0, 8)}`);
  const file = `${name}.${state}`;
  try {
    writeStateFileSync(file, Buffer.concat([header, body]), 0o600);
    const top = firstMade === undefined ? folder : path.dirname(firstMade);
    for (let each = folder; each !== top; each = path.dirname(each)) syncDirectorySync(path.dirname(each));
  } catch (error) {
    for (const each of [draftOf(file), file]) fs.rmSync(each, { force: true });
    throw error;
  }
  return file;
}

/** Oldest first. Throws if another user could have put files there. */
export function listUnsent(folder: string): UnsentFile[] {
  if (!fs.existsSync(folder)) return [];
  checkOwner(folder);
  return fs
    .readdirSync(folder)
    .sort()
    .flatMap((name) => {
      const state = /\.(unsent|begun|failed)$/.exec(name)?.[1] as UnsentState | undefined;
      return state === undefined ? [] : [{ path: path.join(folder, name), state }];
    });
}

/** The file under its present name. Another mount may have begun or finished it meanwhile. */
export function findUnsent({ path: listed }: UnsentFile): UnsentFile | undefined {
  return (['unsent', 'begun'] as const)
    .map((state) => ({ path: withEnding(listed, state), state }))
    .find((file) => fs.existsSync(file.path));
}

/** The lock of the mount that replays the file. */
export function unsentLock(file: UnsentFile): string {
  return withEnding(file.path, 'lock');
}

/** Throws if the file is damaged, or of a later release. */
export function readUnsent(file: UnsentFile): Unsent {
  const bytes = fs.readFileSync(file.path);
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw new Error(`${file.path} is damaged, or a later RingFS has written it`);
  }
  const body = bytes.subarray(HEADER_BYTES);
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(MAGIC.length) !== crc32(body)) {
    throw new Error(`${file.path} is damaged: its checksum does not match`);
  }
  return Unsent.decode(body);
}

export function markUnsent(file: UnsentFile, state: UnsentState): UnsentFile {
  const marked = { path: withEnding(file.path, state), state };
  fs.renameSync(file.path, marked.path);
  syncDirectorySync(path.dirname(file.path));
  return marked;
}

export function removeUnsent(file: UnsentFile): void {
  fs.rmSync(file.path);
  syncDirectorySync(path.dirname(file.path));
}

function checkOwner(folder: string): void {
  const { uid, mode } = fs.statSync(folder);
  if (uid !== process.geteuid?.() || (mode & 0o022) !== 0) {
    throw new Error(`${folder} must belong to this user, and no other user may write to it`);
  }
}

function withEnding(file: string, ending: string): string {
  return file.replace(/[a-z]+$/, ending);
}
