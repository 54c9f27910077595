/** Names and records of volumes. FORMAT.md, "Volumes", describes them. */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import { versionRefusal } from '../base/format-version.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import { VolumeError } from './volume-error.ts';

export const RECORD_FILE = 'volume.json';
/** Containers get only this directory, so they cannot change the record. */
export const DATA_FOLDER = 'data';
/** The node that has a volume for itself locks this file. It lies beside the record. */
export const LOCK_FILE = 'lock';
/** Has such files for static volumes. */
export const STATIC_LOCKS = '.locks';
export const RECORD_VERSION = 1;

/** With 80 characters, handles and snapshot names stay within 128, the limit of CSI and RingFS. */
const FOLDER = '[A-Za-z0-9][A-Za-z0-9._-]{0,79}';
const ID = '[0-9a-f]{24}';
const PLAIN_NAME = new RegExp(`^${FOLDER}$`);
const HANDLE = new RegExp(`^(${FOLDER})\\+(${ID})$`);
const STAMPED = new RegExp(`^(${FOLDER})\\+(${ID})\\+(\\d{1,16})$`);

const RECORD = z.object({
  version: z.number(),
  name: z.string(),
  id: z.string().regex(new RegExp(`^${ID}$`)),
  created: z.string(),
  claim: z.string().optional(),
  /** The size that was last asked for. Only the quota binds, but a backup has no quotas. */
  requestedBytes: z.number().optional(),
  /** The request that made the volume, to recognize its repetition. */
  options: z.record(z.string(), z.unknown()),
});

export type VolumeRecord = z.infer<typeof RECORD>;

/** The id tells a volume from an earlier one of its name. */
export interface Handle {
  readonly folder: string;
  readonly id: string;
}

export const digest = (text: string, length: number): string =>
  createHash('sha256').update(text).digest('hex').slice(0, length);

export const folderOf = (name: string): string => (PLAIN_NAME.test(name) ? name : digest(name, 40));

export const handleOf = ({ name, id }: Pick<VolumeRecord, 'name' | 'id'>): string =>
  `${folderOf(name)}+${id}`;

export function parseHandle(text: string): Handle | undefined {
  const match = HANDLE.exec(text);
  return match === null ? undefined : { folder: match[1]!, id: match[2]! };
}

/** The handle of a static volume is the path of any directory. */
export const isStatic = (handle: string): boolean => handle.startsWith('/');

/** The name of a snapshot, with a size; or of an unfinished or deleted volume, with a time. */
export const stamped = (named: Pick<VolumeRecord, 'name' | 'id'>, stamp: number): string =>
  `${handleOf(named)}+${stamp}`;

export function parseStamped(text: string): (Handle & { readonly stamp: number }) | undefined {
  const match = STAMPED.exec(text);
  return match === null ? undefined : { folder: match[1]!, id: match[2]!, stamp: Number(match[3]) };
}

/** Throws VolumeError. */
export function parseRecord(text: string, file: string): VolumeRecord {
  const json = ifReadable((): unknown => JSON.parse(text));
  const { version = RECORD_VERSION } = RECORD.pick({ version: true }).safeParse(json).data ?? {};
  const refusal = versionRefusal(version, { oldest: 1, newest: RECORD_VERSION });
  if (refusal !== undefined) {
    throw new VolumeError('FAILED_PRECONDITION', `${file} ${refusal.problem}`, refusal.advice);
  }
  const { data } = RECORD.safeParse(json);
  if (data !== undefined) return data;
  throw new VolumeError('FAILED_PRECONDITION', `${file} is damaged`, 'bring it back with: ringfs restore');
}

export const noVolume = (handle: string): VolumeError =>
  new VolumeError('NOT_FOUND', `there is no volume ${handle}`, 'see ringfs volume list, also with --deleted');
