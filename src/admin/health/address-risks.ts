import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { type Finding, failure } from './finding.ts';

/** A server that has answered at another address than the one that it advertises. */
export interface Detour {
  readonly status: ServerStatus;
  readonly reachedAt: string;
}

/** Clients and other servers use the advertised address, so the same process must answer there. */
export async function addressRisks(detours: readonly Detour[], timeoutMs: number): Promise<Finding[]> {
  const risks = detours.map(async ({ status: { id, host, pid, address }, reachedAt }): Promise<Finding[]> => {
    const there = await callAdmin(address, 'status', {}, timeoutMs).catch(() => undefined);
    if (there?.id === id && there.host === host && there.pid === pid) return [];
    const problem = there === undefined ? 'it does not answer' : 'another server answers';
    return [
      failure(
        `${id} at ${reachedAt} tells others the address ${address}, where ${problem}`,
        `if it has moved, start it with --advertise ${reachedAt}; if it is a clone, stop it`,
      ),
    ];
  });
  return (await Promise.all(risks)).flat();
}
