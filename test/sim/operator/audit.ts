import { equalBytes } from '../../../src/base/bytes.ts';
import { isConflictName } from '../../../src/base/conflict-name.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import type { Chronicle } from './chronicle.ts';
import type { MetaMachine } from './meta-machine.ts';
import type { Site } from './site.ts';
import { TreeReader } from './tree-reader.ts';

/**
 * A mount may refuse one change for each inode of a conflict, and a user leaves a directory then.
 */
const TRIES_MAX = 4;
/** Keys of a replica's own records begin with this byte. */
const PRIVATE_PREFIX = 0;

/**
 * Ends a step. Without more help, each mount must store a file, and all servers must be healthy and
 * agree. Then a new mount reads the whole tree, for a comparison with the promises.
 */
export async function audit(site: Site, chronicle?: Chronicle): Promise<void> {
  const { world, users, ledger } = site;
  world.trace('the audit begins');
  const sinceMs = world.nowMs;
  for (const user of users) user.stop();
  await site.until('recovery', 'the mounts hand over all changes', () =>
    users.every((user) => user.isIdle && !user.mount.process.paused),
  );
  for (const user of users) {
    let outcome = await user.attempt(() => user.make(true));
    for (let tries = 1; outcome !== 'ok' && tries < TRIES_MAX; tries++) {
      await site.sleep(500);
      outcome = await user.attempt(() => user.make(true));
    }
    world.expect(outcome === 'ok', 'recovery', `${user.mount.process.name} still gets ${outcome}`);
  }
  const reader = new TreeReader(site);
  const files = await reader.read();
  await reader.close();
  await chronicle?.audit(files);
  world.counts.conflictCopies += files.filter(({ path }) => isConflictName(path)).length;
  await site.ask('all servers are healthy', async ({ server }) => {
    // Only a recovery may set the brake.
    if (site.wentBack && (await server.garbage(false))?.held === true) await server.releaseGarbage();
    return (
      site.problems().length === 0 &&
      isCaughtUp(site) &&
      site.ring.nodes.every(({ acceptedMs }) => acceptedMs > sinceMs)
    );
  });
  // A replica stores its rows a little after it has applied them.
  await site.until('agreement', 'the replicas have stored the same rows', () => haveSameRows(site));
  ledger.check(files);
  const { findings } = await namespaceFindings(site.servers[0]!.disk.image().memory.stateRows!);
  for (const { check, detail } of findings) world.expect(false, 'rows', `${check}: ${detail}`);
  site.ring.repair();
}

function isCaughtUp(site: Site): boolean {
  const lastIndex = site.findLeader()?.replica?.status().lastIndex;
  return site.servers.every(
    ({ replica }) => lastIndex !== undefined && replica?.appliedIndex() === lastIndex,
  );
}

function haveSameRows({ servers }: Site): boolean {
  const rowsOf = ({ disk }: MetaMachine): Uint8Array =>
    Buffer.concat(
      disk.memory
        .stateRows!.dumpSync()
        .filter(([key]) => key[0] !== PRIVATE_PREFIX)
        .flat(),
    );
  const [first, ...others] = servers.map(rowsOf);
  return others.every((rows) => equalBytes(rows, first!));
}
