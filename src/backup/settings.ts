import { createHash } from 'node:crypto';
import { fromBinary, fromHex } from '../base/bytes.ts';
import { SETTINGS_PER_LOAD_MAX } from '../core/rules/restore.ts';
import type { BackupEntry } from '../gen/ringfs/v1/backup.ts';
import { SavedSettings } from '../gen/ringfs/v1/saved_settings.ts';
import { DamageError } from './backup-error.ts';
import type { BlockSender } from './block-sender.ts';
import type { Backup } from './manifests.ts';
import { idOf, type Repository } from './repository.ts';

/**
 * The settings of a cluster are the pages of a second entry in the top page of a backup. So every
 * release keeps and verifies them, and they are encrypted like the names of files.
 */

export const NO_SETTINGS: SavedSettings = {
  clients: [],
  quotas: [],
  retentions: [],
  schedules: [],
  services: [],
  links: [],
};

/** In the order in which they are loaded. */
const KINDS = ['clients', 'quotas', 'retentions', 'schedules', 'services', 'links'] as const;

/** Each part fits into a page, and into a request. */
export function partsOf(settings: SavedSettings): SavedSettings[] {
  const parts: SavedSettings[] = [{ ...NO_SETTINGS, cluster: settings.cluster }];
  for (const kind of KINDS) {
    for (let at = 0; at < settings[kind].length; at += SETTINGS_PER_LOAD_MAX) {
      parts.push({ ...NO_SETTINGS, [kind]: settings[kind].slice(at, at + SETTINGS_PER_LOAD_MAX) });
    }
  }
  return parts;
}

/** `settingsDigest` for a manifest. */
export const digestOfSettings = (settings: SavedSettings): string =>
  createHash('sha256').update(SavedSettings.encode(settings).finish()).digest('hex');

/** Each entry needs attributes, so this one has those of `top`. */
export async function storeSettings(
  sender: BlockSender,
  top: BackupEntry,
  settings: SavedSettings,
): Promise<BackupEntry> {
  const pages: Uint8Array[] = [];
  for (const part of partsOf(settings)) {
    pages.push(fromHex(await sender.page({ entries: [], extents: [], xattrs: [], settings: part })));
  }
  return { name: fromBinary('settings'), attr: top.attr, pages, last: undefined, sums: undefined };
}

/** Undefined if the backup has none. Throws DamageError and ObjectStoreError. */
export async function readSettings(
  repository: Repository,
  backup: Backup,
): Promise<SavedSettings | undefined> {
  if (backup.settingsDigest === undefined) return undefined;
  const [, entry] = (await repository.page(idOf(backup.page))).entries;
  if (entry === undefined) throw new DamageError('a backup lacks its settings');
  const parts: SavedSettings[] = [];
  for await (const { settings = NO_SETTINGS } of repository.pagesOf(entry)) parts.push(settings);
  const lists = KINDS.map((kind) => [kind, parts.flatMap((part): unknown[] => part[kind])]);
  return { ...NO_SETTINGS, ...Object.fromEntries(lists), cluster: parts[0]?.cluster };
}
