import { DAY } from '../../base/duration.ts';

/** How LDAP servers mark an account that is disabled or has expired. */

const DISABLED = 'the account is disabled';
const EXPIRED = 'the account has expired';
const NOT_YET = 'the account is not valid yet';
const ACCOUNTDISABLE = 0x2;
/** From 1601, where the times of Windows begin, to 1970. */
const WINDOWS_EPOCH_MS = 11_644_473_600_000;

/** GeneralizedTime (RFC 4517, 3.3.13) as Unix time, without its fraction. NaN for other text. */
function msOfTime(text: string): number {
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)?(\d\d)?(?:[.,]\d+)?(?:Z|([+-]\d\d)(\d\d)?)$/.exec(text);
  if (parts === null) return Number.NaN;
  const [, year, month, day, hour, minute = '00', second = '00', hours = '+00', minutes = '00'] = parts;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${hours}:${minutes}`);
}

const MARKS: Readonly<Record<string, (value: string, nowMs: number) => string | false>> = {
  // Active Directory.
  userAccountControl: (value) => (Number(value) & ACCOUNTDISABLE) !== 0 && DISABLED,
  accountExpires: (value, nowMs) =>
    Number(value) > 0 && Number(value) / 10_000 - WINDOWS_EPOCH_MS <= nowMs && EXPIRED,
  // OpenLDAP's ppolicy. Any other time is a lock after wrong passwords, which a stranger can cause.
  pwdAccountLockedTime: (value) => value.startsWith('00000101') && DISABLED,
  pwdStartTime: (value, nowMs) => nowMs < msOfTime(value) && NOT_YET,
  pwdEndTime: (value, nowMs) => msOfTime(value) <= nowMs && EXPIRED,
  // RFC 2307.
  shadowExpire: (value, nowMs) => Number(value) >= 0 && Number(value) * DAY * 1_000 <= nowMs && EXPIRED,
  // 389 Directory Server and FreeIPA.
  nsAccountLock: (value) => value.toLowerCase() === 'true' && DISABLED,
  krbPrincipalExpiration: (value, nowMs) => msOfTime(value) <= nowMs && EXPIRED,
};

export const CLOSING_ATTRIBUTES: readonly string[] = Object.keys(MARKS);

/** Undefined if the account is open. */
export function whyClosed(
  read: (attribute: string) => string | undefined,
  nowMs: number,
): string | undefined {
  for (const [attribute, test] of Object.entries(MARKS)) {
    const value = read(attribute);
    const reason = value !== undefined && test(value, nowMs);
    if (reason !== false) return reason;
  }
  return undefined;
}
