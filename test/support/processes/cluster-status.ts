/**
 * What `ringfs status --json` prints, without a process. Tests poll it, and a process for each look
 * would keep a core busy.
 */
import { clusterReport } from '../../../src/admin/health/cluster-report.ts';
import { addressesFor, findServers, namesServers } from '../../../src/cli/find-servers.ts';
import type { ClusterChoice } from '../../../src/daemon/cluster-choice.ts';
import { keyFileFor } from '../../../src/daemon/keys.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { KeyRing } from '../../../src/io/tls/key-ring.ts';
import { processKeys, setProcessKeys } from '../../../src/io/tls/process-keys.ts';
import type { StatusJson } from './test-cluster.ts';

let latest: Promise<unknown> = Promise.resolve();

/** One look at a time, because each borrows the keys of the process. */
export function clusterStatus(choice: ClusterChoice): Promise<StatusJson> {
  const status = latest.then(() => look(choice));
  latest = status.catch(() => {});
  return status;
}

async function look(choice: ClusterChoice): Promise<StatusJson> {
  const file = keyFileFor(choice, namesServers(choice), addressesFor(choice));
  const before = processKeys();
  const principal = { role: 'admin', name: 'test', keyId: '' } as const;
  setProcessKeys(file === undefined ? undefined : new KeyRing(new SystemTimers(), file, principal));
  try {
    return JSON.parse(JSON.stringify(await clusterReport(findServers(choice))));
  } finally {
    setProcessKeys(before);
  }
}
