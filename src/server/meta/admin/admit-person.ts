import { defined } from '../../../base/assert.ts';
import { Semaphore } from '../../../base/async.ts';
import { clientNameFor } from '../../../core/login/binding.ts';
import type { Admission } from '../../../gen/ringfs/v1/login.ts';
import type { Timers } from '../../../ports/clock.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import type { ClientRegistry } from '../requests/client-registry.ts';
import { clusterTime } from '../requests/context.ts';

interface AdmitComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly clients: ClientRegistry;
}

/**
 * The state machine reads only one shelf, and cannot see whether another name has a uid. So the
 * leader chooses each name after the admission before it is applied. Gateways limit the waiters.
 */
const turns = new WeakMap<ClientRegistry, Semaphore>();

/** Returns her client's name. Throws FsError for a refusal, and what `Replica.propose` throws. */
export function admitPerson(
  { replica, timers, clients }: AdmitComponents,
  value: Admission,
): Promise<string> {
  const turn = turns.get(clients) ?? new Semaphore(1);
  turns.set(clients, turn);
  return turn.run(async () => {
    await replica.readBarrier();
    const name = clientNameFor(await clients.all(), defined(value.person, 'the rules ask for a person'));
    const change = { $case: 'admit', value } as const;
    const nowSec = clusterTime(timers).sec;
    await proposeOrFail(replica, { $case: 'changeLogin', value: { name, nowSec, revision: 0, change } });
    return name;
  });
}
