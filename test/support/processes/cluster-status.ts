/**
 * What `ringfs status --json` prints, without a process. Tests poll it, and a process for each look
 * would keep a core busy.
 */

import type { ClusterChoice } from '../../../src/admin/discovery/cluster-choice.ts';
import { addressesFor, findServers, namesServers } from '../../../src/admin/discovery/find-servers.ts';
import { keyFileFor } from '../../../src/admin/discovery/keys.ts';
import { clusterReport } from '../../../src/admin/health/cluster-report.ts';
import type { MirrorReport } from '../../../src/admin/health/mirror-report.ts';
import type { TierReport } from '../../../src/admin/health/tier-report.ts';
import type { ServerHealth } from '../../../src/gen/ringfs/v1/health.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { KeyRing } from '../../../src/io/tls/key-ring.ts';
import { processKeys, setProcessKeys } from '../../../src/io/tls/process-keys.ts';

export interface ServerStatusJson {
  readonly tiers?: readonly TierReport[];
  readonly mirror?: MirrorReport;
  readonly ownHealth?: ServerHealth;
  readonly id: string;
  readonly pid: number | null;
  readonly address: string;
  readonly roles: readonly string[];
  readonly health: string;
  readonly detail: string;
  readonly raft: { role: string; term: number; commitIndex: number; appliedIndex: number } | null;
  readonly ring: {
    joined: boolean;
    mode: string;
    share: number;
    members: number;
    blocks: number;
    storedBytes: number;
    corruptFound: number;
    repaired: number;
    underReplicated: number;
    quarantinedSegments: number;
    repair: { droppedBlocks: number } | null;
    scrub: {
      passes: number;
      found: number;
      healed: number;
      lastPass: { blocks: number; bad: number; endedUnixSec: number } | null;
    } | null;
  } | null;
}
export interface StatusJson {
  readonly risks: readonly { readonly what: string }[];
  readonly registry: { readonly nodes: readonly { readonly alive: boolean }[] } | null;
  readonly health: string;
  readonly leader: string | null;
  readonly servers: readonly ServerStatusJson[];
}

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
