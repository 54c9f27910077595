import { FsError } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Principal } from '../../../src/core/rules/access.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import type { Replica } from '../../../src/server/meta/replica/replica.ts';
import { mkdir, mkfile } from '../../support/namespace/namespace-ops.ts';
import { SimLogger, SimProcess } from '../harness/world.ts';
import type { SimClient, SimClientComponents } from './client.ts';
import { hasMachineKey, MACHINE } from './machine-key.ts';

const TENANT: Principal = { role: 'client', name: 'tenant', keyId: 'a'.repeat(32) };
const FILES = 12;

/** The identity of a peer. A server needs one to carry the identity of the tenant to the leader. */
export function principalOf(remote: string): Principal | undefined {
  if (remote === TENANT.name) return TENANT;
  if (hasMachineKey(remote)) return MACHINE;
  return /^s\d/.test(remote) ? { role: 'server', name: remote, keyId: '' } : undefined;
}

/**
 * Starts a subtree-restricted client that makes files in a directory of its own. Its commits are
 * occasions for a foolish policy to offer it the inodes of the other clients.
 */
export async function startTenant(
  { world, checks, connector, processes }: SimClientComponents,
  {
    admin,
    leader,
    addresses,
  }: { admin: SimClient; leader: () => Replica | undefined; addresses: readonly string[] },
): Promise<void> {
  const { name, keyId } = TENANT;
  const { ino } = (await admin.commit([mkdir(ROOT_INO, name)])).results[0]!;
  await admin.client.durable();
  const process = new SimProcess(world, name, { rate: 1, wallMs: 0 });
  processes.set(name, process);
  const rights = {
    name,
    keyId,
    readOnly: false,
    subtree: { ino, path: `/${name}` },
    added: process.wallTime(),
  };
  const replica = leader();
  const added = replica && proposeCommand(replica, { $case: 'setClient', value: { client: rights } });
  // If the leader changes just now, the run has no tenant.
  if ((await added?.catch(() => undefined)) === undefined) return;
  const client = new MetaClient(
    {
      connector: connector(name),
      timers: process,
      random: world.random(name),
      logger: new SimLogger(process),
    },
    { addresses, clientName: name, worksAhead: true },
  );
  checks.delegations.restrict(() => client.stats().session, ino);
  const work = async (): Promise<void> => {
    for (let i = 0; i < FILES && !world.healing; i++) {
      await client.commit([mkfile(ino, `f${i}`)]).catch((error: unknown) => {
        if (!(error instanceof FsError)) throw error;
      });
      await process.sleep((world.options.seconds * 1_000) / FILES);
    }
  };
  process.run(() => void work());
}
