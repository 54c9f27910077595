import { SETTING_NAMES } from '../../core/namespace/settings.ts';
import type { SettingsWrap } from '../../io/tls/cluster-key.ts';
import type { SettingRows } from './setting-store.ts';

/**
 * Seals anew the settings that only the key being replaced opens. Resolves with whether none is
 * left.
 */
export async function reseal(rows: SettingRows, wrap: SettingsWrap): Promise<boolean> {
  let isDone = true;
  for (const name of SETTING_NAMES) {
    const row = await rows.read(name);
    const opened = row.sealed.length > 0 ? wrap.open(row.sealed) : undefined;
    if (opened?.hasOldKey !== true) continue;
    if (!(await rows.replace({ ...row, sealed: wrap.seal(opened.plain) }))) isDone = false;
  }
  return isDone;
}
