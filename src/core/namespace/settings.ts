import { concatBytes, EMPTY_BYTES, fromBinary } from '../../base/bytes.ts';
import type { Setting } from '../../gen/ringfs/v1/settings.ts';
import { TABLE } from './keys.ts';
import { done } from './outcome.ts';
import { SETTING } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

export const SETTING_NAMES = ['alerts', 'backups', 'gateway', 'login'] as const;
export type SettingName = (typeof SETTING_NAMES)[number];

export const settingKey = (name: string): Uint8Array =>
  concatBytes([Uint8Array.of(TABLE.settings), fromBinary(name)]);

/** Replaces the row, unless it has changed since the caller read it. The value is 0 if so. */
export function changeSetting(rows: Rows, index: number, next: Setting): ApplyOutcome {
  const { name, version, sealed, state } = next;
  const key = settingKey(name);
  if ((rows.read(key, SETTING)?.version ?? 0) !== version) return done(index, 0);
  // Copies, because a view would keep the memory of the whole command.
  rows.write(key, SETTING, { name, version: index, sealed: sealed.slice(), state: state.slice() });
  return done(index, 1);
}

export async function readSetting(source: RowSource, name: string): Promise<Setting> {
  const bytes = await source.get(settingKey(name));
  if (bytes !== undefined) return SETTING.decode(bytes);
  return { name, version: 0, sealed: EMPTY_BYTES, state: EMPTY_BYTES };
}
