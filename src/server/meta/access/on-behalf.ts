import { FsError } from '../../../base/errno.ts';
import { readClient } from '../../../core/namespace/client-shelves.ts';
import { holds, isInForce } from '../../../core/namespace/credentials.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import type { Asker } from '../../../core/rules/on-behalf.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import { checkLevel } from '../replica/check-level.ts';
import type { Replica } from '../replica/replica.ts';

/**
 * Judges the login for which a gateway asks by the present rows, because the gateway's copy of
 * them may be old. Throws FsError EACCES with the reason of `refusalOf`, and EOPNOTSUPP.
 */
export async function checkLogin(
  replica: Replica,
  { name, keyId }: Login,
  refusalOf: (asker: Asker) => string | undefined | Promise<string | undefined>,
): Promise<void> {
  await replica.readBarrier();
  await checkLevel(replica.state, LEVEL.tokenMakers, 'changes on the web page need');
  const rights = await readClient(replica.state, name);
  const isValid = rights !== undefined && holds(rights, keyId) && isInForce(rights);
  const refusal = isValid ? await refusalOf({ rights, keyId }) : 'your login has ended';
  if (refusal !== undefined) throw new FsError('EACCES', refusal);
}
