import { sessionKey } from '../../../core/namespace/keys.ts';
import { SESSION } from '../../../core/namespace/rows.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { SessionRow } from '../../../gen/ringfs/v1/rows.ts';

/** The row of a session. Undefined: the session has expired, or never existed. */
export async function readSession(state: RowSource, session: number): Promise<SessionRow | undefined> {
  const bytes = await state.get(sessionKey(session));
  return bytes === undefined ? undefined : SESSION.decode(bytes);
}

export async function sessionExists(state: RowSource, session: number): Promise<boolean> {
  return (await readSession(state, session)) !== undefined;
}
