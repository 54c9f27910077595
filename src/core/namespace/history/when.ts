import { secondsOfDuration } from '../../../base/duration.ts';
import type { Instant } from '../../../base/instant.ts';

/** A name for a moment of history. */
export type When = { readonly index: number } | { readonly time: Instant } | { readonly agoSeconds: number };

export const WHEN_EXAMPLES = '-2h, 2026-01-31T17:00 (UTC), 2026-01-31T18:00+01:00 or @1234';

/** ISO 8601. Names of files may have dots in place of the colons. */
const ISO =
  /^(\d{4})-(\d\d)-(\d\d)(?:[T _](\d\d)[:.](\d\d)(?:[:.](\d\d)(?:[.,](\d{1,9}))?)?)? ?(?:Z|UTC|([+-])([01]\d)(?::?([0-5]\d))?)?$/;
/** As Samba names the previous versions of Windows. */
const SAMBA = /^@GMT-(\d{4})\.(\d\d)\.(\d\d)-(\d\d)\.(\d\d)\.(\d\d)$/;

/** Undefined if `name` has none of the forms of WHEN_EXAMPLES. A time without an offset is UTC. */
export function parseWhen(name: string): When | undefined {
  if (/^@[1-9]\d{0,14}$/.test(name)) return { index: Number(name.slice(1)) };
  // Without a unit, -2 may mean two versions back.
  if (/^-.*[a-z]$/i.test(name)) {
    const agoSeconds = secondsOfDuration(name.slice(1));
    return Number.isFinite(agoSeconds) ? { agoSeconds } : undefined;
  }
  const fields = ISO.exec(name) ?? SAMBA.exec(name);
  if (fields === null) return undefined;
  const [, year, month, day, hour = '00', minute = '00', second = '00', fraction = '', ...zone] = fields;
  const text = `${year}-${month}-${day}T${hour}:${minute}:${second}.000Z`;
  const ms = Date.parse(text);
  // Date.parse takes February 30 for a day of March.
  if (Number.isNaN(ms) || new Date(ms).toISOString() !== text) return undefined;
  const [sign, hours = 0, minutes = 0] = zone;
  const offset = (sign === '-' ? -60 : 60) * (60 * Number(hours) + Number(minutes));
  return { time: { sec: ms / 1000 - offset, nsec: Number(fraction.padEnd(9, '0')) } };
}
