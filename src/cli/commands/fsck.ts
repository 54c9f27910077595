import { tmpdir } from 'node:os';
import type { Member } from '../../admin/cluster-client.ts';
import { clientOf } from '../../admin/discovery/find-servers.ts';
import { Fsck } from '../../admin/fsck/fsck.ts';
import { compareReplicas, isWrong, type ReplicaCalls } from '../../admin/fsck/replicas.ts';
import { openCensus } from '../../admin/open-census.ts';
import { instantOfMs, utcText } from '../../base/instant.ts';
import { MetaObserver } from '../../client/meta/meta-observer.ts';
import { copyDump } from '../../daemon/maintenance/dump-file.ts';
import { withKv, withScratch } from '../../daemon/maintenance/scratch.ts';
import { withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { callAdmin, fetchDump } from '../../io/grpc/admin-client.ts';
import { metaConnector } from '../../io/grpc/connectors.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { jitterRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { KvStore } from '../../ports/kv-store.ts';
import { CliError } from '../../text/cli-error.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { warn } from '../../text/terminal-text.ts';
import type { FsckFlags } from '../definitions/administration.ts';
import { FSCK_STATUS, outcomeOf, progressShower, reportJson, reportText } from './fsck-output.ts';
import { openPosition } from './fsck-position.ts';

/** Checks files and blocks of a running cluster. Throws CliError, also if it finds damage. */
export async function runFsck(flags: FsckFlags): Promise<void> {
  using bar = new ProgressBar();
  let outcome: ReturnType<typeof outcomeOf>;
  try {
    outcome = await withAdvice(() =>
      withScratch(flags.scratch ?? tmpdir(), (folder) =>
        withKv(folder, 'rows', (rows) =>
          withKv(folder, 'sort', (sorted) =>
            withKv(folder, 'damage', (damage) => check(flags, { rows, sorted, damage }, bar)),
          ),
        ),
      ),
    );
  } catch (error) {
    if (error instanceof CliError && error.exitCode === 2) throw error;
    const hint = error instanceof CliError ? error.hint : 'see: ringfs status';
    throw new CliError(`not checked: ${(error as Error).message}`, hint, FSCK_STATUS.notChecked);
  }
  if (outcome !== undefined) throw new CliError(outcome.message, outcome.hint, outcome.status);
}

interface Stores {
  readonly rows: KvStore;
  readonly sorted: KvStore;
  readonly damage: KvStore;
}

async function check(
  flags: FsckFlags,
  stores: Stores,
  bar: ProgressBar,
): Promise<ReturnType<typeof outcomeOf>> {
  const timers = new SystemTimers();
  const calls = { check: askReplica, nowMs: () => timers.nowMs(), sleep: (ms: number) => timers.sleep(ms) };
  const first = await membersOf(flags);
  const onProgress = progressShower(bar, timers);
  onProgress({ phase: 'replicas', done: 0, total: 0, bytes: 0 });
  const metadataReplicas = await compareReplicas(calls, first.leader, first.members);
  // A leader that has found its rows damaged leads no more.
  const { leader, members } = metadataReplicas.some(isWrong) ? await membersOf(flags) : first;
  const { clusterId, index } = await copyDump(fetchDump(leader.address), stores.rows);
  const logger = createLogger({ level: 'error', format: 'auto' });
  const addresses = [leader, ...members.filter((member) => member !== leader)].map(({ address }) => address);
  const observer = new MetaObserver(
    { connector: metaConnector(), timers, random: jitterRandom(), logger },
    { addresses, name: 'ringfs fsck', clusterId },
  );
  try {
    using open = await openCensus({ name: 'ringfs fsck', clusterId }, () => observer.topology());
    const { census, replicas, names } = open;
    const options = { replicas, verify: flags.fast !== true, repair: flags.repair === true };
    const subject = JSON.stringify([clusterId, options, [...names].sort()]);
    const settings = { subject, index, restart: flags.restart === true };
    // A fast check reads no block, so a position would save it nothing.
    const position = options.verify
      ? await openPosition({ rows: stores.rows, clock: timers }, settings)
      : undefined;
    const resumedFrom = position?.earlier && utcText(instantOfMs(position.earlier.begunMs));
    if (resumedFrom !== undefined) {
      bar.end();
      warn(`resuming the check of ${resumedFrom}; to read all blocks again, add --restart`);
    }
    const fsck = new Fsck(
      {
        ...stores,
        census,
        stillKnown: (ids) => observer.knownBlocks(ids),
        position,
        onProgress,
      },
      options,
    );
    const result = await fsck.run();
    const isSingle = members.length === 1 && [...names.values()].join() === leader.id;
    const report = { clusterId, index, ...options, names, result, isSingle, metadataReplicas, resumedFrom };
    bar.end();
    await (flags.json === true ? reportJson : reportText)(report, result.book.files(stores.sorted));
    position?.remove();
    return outcomeOf(report);
  } finally {
    observer.close();
  }
}

const askReplica: ReplicaCalls['check'] = (address, index, timeoutMs) =>
  callAdmin(address, 'checkReplica', { index }, timeoutMs);

async function membersOf(flags: FsckFlags): Promise<{ leader: Member; members: Member[] }> {
  const members = await clientOf(flags).members();
  const leader = members.find((member) => member.role === 'leader');
  if (leader === undefined) throw new CliError('there is no leader', 'see: ringfs status');
  return { leader, members };
}
