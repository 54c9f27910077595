import { type Deed, outcomeOf } from '../../core/rules/audit.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import { type Audit, type AuditPeer, onBehalfOf } from '../../ports/audit.ts';

type ChangeReply = Parameters<typeof outcomeOf>[0];

/** `handle`, with a note about each change that an administrator asks for. */
export function audited<Request, Reply extends ChangeReply>(
  audit: Audit | undefined,
  deedOf: (request: Request) => Deed | undefined,
  handle: (request: Request, peer: AuditPeer) => Promise<Reply>,
): (request: Request, peer: AuditPeer) => Promise<Reply> {
  return async (request, peer) => {
    const deed = deedOf(request);
    if (deed === undefined) return await handle(request, peer);
    return await noted(audit, { ...deed, ...peer }, () => handle(request, peer), outcomeOf);
  };
}

/** Notes the outcome of `act`, unless `outcome` is undefined. Rejects with the errors of `act`. */
export async function noted<T>(
  audit: Audit | undefined,
  deed: Deed & AuditPeer,
  act: () => Promise<T>,
  outcome: (result: T) => ReturnType<typeof outcomeOf> = () => ({ outcome: 'done' }),
): Promise<T> {
  let result: T;
  try {
    result = await act();
  } catch (error) {
    audit?.note({
      ...deed,
      outcome: 'failed',
      reason: error instanceof Error ? error.message : String(error),
    });
    throw error;
  }
  const known = outcome(result);
  if (known !== undefined) audit?.note({ ...deed, ...known });
  return result;
}

/** `audited` for a request that may name a login. The note then names that person. */
export function auditedOnBehalf<Request extends { onBehalf?: Login | undefined }, Reply extends ChangeReply>(
  audit: Audit | undefined,
  deedOf: (request: Request) => Deed | undefined,
  handle: (request: Request, peer: AuditPeer) => Promise<Reply>,
): (request: Request, peer: AuditPeer) => Promise<Reply> {
  return (request, peer) => audited(audit, deedOf, handle)(request, onBehalfOf(request.onBehalf, peer));
}
