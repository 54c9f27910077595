import { KIB } from '../../base/limits.ts';
import type { SettingsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { Setting } from '../../gen/ringfs/v1/settings.ts';
import { SETTING_NAMES } from '../namespace/settings.ts';
import { bytesUpTo, free, message, oneOf, optional, type Rule, textThat } from './rule.ts';

/** Enough for a chain of certificates with its key. */
const SETTING_BYTES_MAX = 128 * KIB;

const name = textThat((text) => SETTING_NAMES.some((each) => each === text), 'the name of a setting');
const bytes = bytesUpTo(SETTING_BYTES_MAX);

export const setting: Rule<Setting> = message({ name, version: free, sealed: bytes, state: bytes });

export const settingsRequest: Rule<SettingsRequest> = message({
  ask: optional(oneOf({ read: name, replace: setting })),
});
