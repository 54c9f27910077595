import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { INLINE_BYTES_MAX } from '../../../src/base/limits.ts';
import { callAdmin } from '../../../src/io/grpc/admin-client.ts';
import { inline, mkfile, write } from '../../support/namespace/namespace-ops.ts';
import { type BenchServers, rounded } from '../bench-servers.ts';
import { fill } from './fill.ts';

const SNAPSHOTS_MAX = 4;
const STEP_MS = 50;

/** A follower returns under load, and needs a snapshot. Counts those that it gets. */
export async function follower(
  servers: BenchServers,
  files: number,
  bytesPerSecond: number,
): Promise<object> {
  const client = servers.client('bench', 120_000);
  await client.statfs();
  const leader = await servers.leader(client);
  const away = servers.addresses.find((address) => address !== leader)!;
  await servers.kill(away);
  await fill(client, files);
  const { ino } = (await client.commit([mkfile(ROOT_INO, 'busy')])).results[0]!;
  let [logBytes, loading, paced] = [0, true, false];
  const load = (async () => {
    while (loading) {
      const count = Math.ceil((bytesPerSecond * STEP_MS) / 1000 / INLINE_BYTES_MAX);
      const content = () => new Uint8Array(INLINE_BYTES_MAX).fill(logBytes % 251);
      const ops = Array.from({ length: count }, () => write(ino, [inline(0, content())]));
      await Promise.all([client.commit(ops), paced && sleep(STEP_MS)]);
      logBytes += count * INLINE_BYTES_MAX;
    }
  })();
  const raftOf = async (address: string) =>
    (await callAdmin(address, 'status', {}, 30_000).catch(() => undefined))?.raft;
  // The leader keeps entries for an absent member while they are fewer bytes than the rows.
  while (logBytes < 50e6 + 200 * files) await sleep(STEP_MS);
  paced = true;
  const [begunMs, bytesBefore] = [performance.now(), logBytes];
  servers.start(away);
  const snapshots = () => servers.countOf('sending a snapshot');
  let caughtUp = false;
  while (!caughtUp && snapshots() <= SNAPSHOTS_MAX) {
    const goal = (await raftOf(leader))?.commitIndex ?? Number.POSITIVE_INFINITY;
    await sleep(1_000);
    caughtUp = ((await raftOf(away))?.appliedIndex ?? 0) >= goal;
  }
  const seconds = (performance.now() - begunMs) / 1000;
  loading = false;
  await load;
  const logMbPerSecond = rounded((logBytes - bytesBefore) / 1e6 / seconds);
  return { files, logMbPerSecond, caughtUp, snapshots: snapshots(), seconds: rounded(seconds) };
}
