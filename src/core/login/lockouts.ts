import { DAY } from '../../base/duration.ts';
import type { Lockout, OidcSettings } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { WAYS, type Way, wayOf } from './binding.ts';
import { uidRefusal } from './policy.ts';
import { offReason, REMOVED, UNBOUND } from './reasons.ts';
import { hasAccess } from './standing.ts';

/** Many people who are barred at once are more likely a mistake than a decision. */

/** A bar that has stood this long is taken as meant. It outlasts a long weekend. */
export const LOCKOUT_SEC: number = 7 * DAY;
const SHARE_MIN = 1 / 4;
/** Fewer people count only if they are all, and more than one. */
const BARRED_MIN = 3;

type Cause = Pick<Lockout, 'reason' | 'advice'>;

const NEW_LOGIN = 'each of them must log in to the web page again';

/** Clients can read the status, so a cause has no name and no number from the reason. */
function causeOf(barred: string, way: Way): Cause {
  const rebind = `if the accounts were made anew, run: ringfs login rebind --all --way ${way}`;
  const causes: readonly (readonly [sign: string, reason: string, advice: string])[] = [
    [
      'not in the group',
      'the account is not in the allowed group',
      'restore its members, or change --allow-group',
    ],
    ['--min-uid', 'the uid is below --min-uid', `lower it with: ringfs login ${way} --min-uid UID`],
    [REMOVED, REMOVED, `check --base, --filter and --id-attribute; ${rebind}`],
    ['has another entry', 'the uid belongs to another entry', rebind],
    ['has changed from', 'the uid has changed', 'restore the uids, or undo the change of --ids'],
    ['has ended the login', 'the provider has ended the login', NEW_LOGIN],
    [UNBOUND, UNBOUND, NEW_LOGIN],
  ];
  const [
    ,
    reason = barred.replace(/\d+/g, 'N'),
    advice = 'mend the accounts, or undo the last change of the settings',
  ] = causes.find(([sign]) => barred.includes(sign)) ?? [];
  return { reason, advice };
}

function lockoutOf(way: Way, people: readonly ClientRights[], nowSec: number): Lockout[] {
  const causes = people.flatMap(({ directory }) => {
    const { barred, barredSec } = directory!;
    const isRecent = barred !== undefined && barred !== offReason(way) && nowSec < barredSec + LOCKOUT_SEC;
    return isRecent ? causeOf(barred, way) : [];
  });
  // A check passes over the people who have nothing to lose, so they must not lower the share.
  const spared = people.filter((each) => each.directory!.barred === undefined && hasAccess(each));
  const [barred, all] = [causes.length, causes.length + spared.length];
  if (barred < Math.max(2, Math.min(BARRED_MIN, all), all * SHARE_MIN)) return [];
  const counts = new Map<string, number>();
  for (const { reason } of causes) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  const commonest = causes.reduce((a, b) => (counts.get(b.reason)! > counts.get(a.reason)! ? b : a));
  return [{ way, barred, people: all, ...commonest }];
}

export function lockoutsOf(clients: readonly ClientRights[], nowSec: number): Lockout[] {
  const judgeOf = (each: ClientRights): Way =>
    (each.directory!.closed === undefined && wayOf(each)) || 'ldap';
  const people = clients.filter(({ directory }) => directory !== undefined);
  return WAYS.flatMap((way) =>
    lockoutOf(
      way,
      people.filter((each) => judgeOf(each) === way),
      nowSec,
    ),
  );
}

export interface Barred {
  readonly name: string;
  readonly reason: string;
}

/** The people whom new settings of the provider are sure to bar. */
export function barredByOidc(
  clients: readonly ClientRights[],
  before: OidcSettings | undefined,
  { issuer, clientId, policy }: OidcSettings,
): Barred[] {
  const ofAll =
    issuer !== (before?.issuer ?? issuer)
      ? 'the issuer is another, so she needs `ringfs login rebind --all --way oidc` and a new login'
      : clientId !== (before?.clientId ?? clientId)
        ? 'the client is another, so she must log in again'
        : undefined;
  return clients
    .filter((each) => wayOf(each) === 'oidc' && each.directory!.barred === undefined)
    .flatMap(({ name, squash }) => {
      const reason = uidRefusal(squash!.uid, policy!.uidMin) ?? ofAll;
      return reason === undefined ? [] : { name, reason };
    });
}

/** Whether the effect of a change depends on claims, which only a refresh token could fetch. */
export function dependsOnClaims(before: OidcSettings, after: OidcSettings): boolean {
  const textOf = ({ policy, ...oidc }: OidcSettings): string =>
    JSON.stringify([
      ...[oidc.idsFrom, oidc.emailDomain, oidc.accountClaim, oidc.uidClaim, oidc.gidClaim],
      after.policy!.allowed && [oidc.groupsClaim, policy!.allowed?.id, policy!.administrators?.id],
    ]);
  return textOf(before) !== textOf(after);
}
