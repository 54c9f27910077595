import type { DelegationRow, SessionGrantsRow } from '../../../gen/ringfs/v1/rows.ts';
import { delegationKey, readU64, sessionGrantsKey, sessionKey, TABLE } from '../keys.ts';
import { DELEGATION, SESSION_GRANTS } from '../rows.ts';
import type { CheckContext } from './finding.ts';
import { rowsOf } from './streams.ts';

/** Checks that the delegation rows and the lists of the sessions agree. */
export async function checkGrants(ctx: CheckContext): Promise<void> {
  const { source, onFinding } = ctx;
  for await (const { key, value } of rowsOf(source, TABLE.sessionGrants, SESSION_GRANTS, onFinding)) {
    await checkSessionGrants(ctx, readU64(key, 0), value);
  }
  for await (const { key, value } of rowsOf(source, TABLE.delegation, DELEGATION, onFinding)) {
    await checkDelegation(ctx, readU64(key, 0), value);
  }
}

async function checkSessionGrants(
  { source, onFinding }: CheckContext,
  session: number,
  { delegated }: SessionGrantsRow,
): Promise<void> {
  if ((await source.get(sessionKey(session))) === undefined) {
    onFinding({ check: 'delegations', session, detail: 'a session that does not exist has delegations' });
  }
  const rows = await source.getMany(delegated.map(delegationKey));
  delegated.forEach((ino, at) => {
    if (rows[at] !== undefined) return;
    onFinding({ check: 'delegations', session, ino, detail: 'a listed delegation has no row' });
  });
}

async function checkDelegation(
  { source, onFinding }: CheckContext,
  ino: number,
  { session }: DelegationRow,
): Promise<void> {
  const grants = await source.get(sessionGrantsKey(session));
  if (grants !== undefined && SESSION_GRANTS.decode(grants).delegated.includes(ino)) return;
  onFinding({ check: 'delegations', session, ino, detail: 'a delegation is not listed by its session' });
}
