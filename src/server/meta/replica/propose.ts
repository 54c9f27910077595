import { errnoName, FsError } from '../../../base/errno.ts';
import { encode } from '../../../core/encode.ts';
import { Command } from '../../../gen/ringfs/v1/namespace.ts';
import type { Applied, Replica } from './replica.ts';

/** Proposes a command of this server. Throws what Replica.propose throws. */
export function proposeCommand(replica: Replica, body: NonNullable<Command['body']>): Promise<Applied> {
  return replica.propose(encode(Command, { body }));
}

/** Returns the value of the outcome. Also throws FsError, if the state machine refuses. */
export async function proposeOrFail(replica: Replica, body: NonNullable<Command['body']>): Promise<number> {
  const { result, value } = (await proposeCommand(replica, body)).outcome;
  if (result.body?.$case !== 'rejected') return value;
  throw new FsError(errnoName(result.body.value.errno), result.body.value.detail);
}
