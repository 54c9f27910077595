import { tmpdir } from 'node:os';
import path from 'node:path';
import { FINDINGS_TOLD_MAX } from '../../base/limits.ts';
import type { Finding, OnFinding } from '../../core/namespace/check/finding.ts';
import { newEpoch } from '../../core/namespace/identity.ts';
import { checkDump, checkServer, type Report } from '../../daemon/maintenance/check.ts';
import { copyDump, readDumpFile } from '../../daemon/maintenance/dump-file.ts';
import { loadServer, refuseUsed } from '../../daemon/maintenance/load.ts';
import { withScratch } from '../../daemon/maintenance/scratch.ts';
import { openStoppedServer, withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import {
  forceSingleMember,
  type Survivor,
  surveySurvivor,
} from '../../server/meta/maintenance/force-single.ts';
import type { LoadedDump } from '../../server/meta/maintenance/load-dump.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered, printJson, report } from '../../text/output.ts';
import { formatPeers } from '../../text/values.ts';
import type { CheckFlags, LoadFlags, RecoverFlags } from '../definitions/meta.ts';

export async function runMetaLoad(file: string, flags: LoadFlags): Promise<void> {
  const { id, peers } = flags;
  if (!peers.some((peer) => peer.id === id)) {
    throw usageError(
      `--peers lacks this server, ${id}`,
      `add ${id}=HOST:PORT; use the same --peers for every server`,
    );
  }
  const data = path.resolve(flags.data);
  refuseUsed(data, flags);
  if (flags.dryRun === true) return await withAdvice(() => reportPlan(file, data, flags));
  printLoad(await withAdvice(() => loadServer(file, flags)), data, flags);
}

async function reportPlan(file: string, data: string, flags: LoadFlags): Promise<void> {
  const nowhere = { write: async () => undefined };
  const { clusterId, index: dumpIndex, rows } = await copyDump(readDumpFile(file), nowhere);
  report(
    flags,
    { dryRun: true, data, clusterId, dumpIndex, rows },
    `would load cluster ${clusterId} as of index ${dumpIndex} into ${data}; the dump has ${numbered(rows, 'row')}`,
  );
}

function printLoad(
  { header, clusterId, index, rows, dropped, clients }: LoadedDump,
  data: string,
  flags: LoadFlags,
): void {
  const of = header.meta?.index ?? 0;
  const kept = flags.keepClients === true;
  const told = clients.length === 0 ? [] : recoveredClientsLines(`the clients ${clients.join(', ')}`, kept);
  report(flags, { data, clusterId, dumpIndex: of, index, rows, dropped, clients, clientsSuspended: !kept }, [
    `loaded ${rows} rows of cluster ${header.clusterId} as of index ${of} into ${data}; the new log starts at ${index}`,
    `left out ${numbered(dropped, 'row')} of sessions and locks: every mount starts a new session`,
    ...told,
    'this cluster only reads the bucket of a tier, until you run: ringfs tier take-over',
    'if a tier was added after the dump, add it again with the same bucket',
    'load the dump for every server of --peers, with the same flags, then start them:',
    `  ringfs server --id ${flags.id} --data ${data} --peers ${formatPeers(flags.peers)} ...`,
  ]);
}

/**
 * Checks the metadata of a stopped server, or of a dump. Throws CliError, also if it finds
 * something.
 */
export async function runMetaCheck(flags: CheckFlags): Promise<void> {
  if ((flags.data === undefined) === (flags.dump === undefined)) {
    throw usageError('there must be either --data DIR or --dump FILE', 'see: ringfs meta check --help');
  }
  const told: Finding[] = [];
  let count = 0;
  const onFinding: OnFinding = (finding) => {
    if (count++ < FINDINGS_TOLD_MAX) told.push(finding);
  };
  const checked = await withAdvice(() =>
    withScratch(flags.scratch ?? tmpdir(), (folder) =>
      flags.dump === undefined
        ? checkServer(flags.data ?? '', folder, onFinding)
        : checkDump(flags.dump, folder, onFinding),
    ),
  );
  const { what, index, namespace, log } = checked;
  const json = { checked: what, index, findingCount: count, findings: told, namespace, log };
  report(flags, json, [
    ...told.map(findingLine),
    ...(count > told.length ? [`... and ${count - told.length} more`] : []),
    ...sumLines(checked),
    ...(count === 0 ? ['no contradictions found'] : []),
  ]);
  if (count > 0) {
    throw new CliError(
      `${numbered(count, 'finding')} in ${what}`,
      'do not repair metadata by hand: restore a dump, or copy the data of a good server',
    );
  }
}

function findingLine({ check, detail, ino, session, block }: Finding): string {
  const where = Object.entries({ inode: ino, session, block })
    .flatMap(([name, id]) => (id === undefined ? [] : ` ${name} ${id}`))
    .join('');
  return `${check}:${where}${where === '' ? '' : ':'} ${detail}`;
}

function sumLines({ what, index, namespace, log }: Report): string[] {
  const lines: string[] = [];
  if (namespace !== undefined) {
    const { inodes, directories, entries, orphans, blocks, sessions, unknownTables } = namespace;
    lines.push(
      `${what} as of index ${index}: ${numbered(inodes, 'inode')}, ${directories} of them directories, ${numbered(entries, 'entry', 'entries')}, ` +
        `${numbered(orphans, 'orphan')}, ${numbered(blocks, 'block')}, ${numbered(sessions, 'session')}`,
    );
    const names = unknownTables.map((table) => table.toString(16)).join(', ');
    if (names !== '') lines.push(`not checked, because this version does not know them: tables ${names}`);
  }
  if (log === undefined) return lines;
  const { start, last, hardState: { commit = 0, term = 0 } = {} } = log;
  return [...lines, `log: entries ${start + 1} to ${last}, committed ${commit}, term ${term}`];
}

/**
 * Makes a surviving server the only member of its cluster, or only prints the consequences. Throws
 * CliError.
 */
export async function runMetaRecover(flags: RecoverFlags): Promise<void> {
  const { storage } = await openStoppedServer(flags.data);
  // Only warnings: the error tells why a directory cannot be used.
  const logger = createLogger({ level: 'warn', format: 'auto' });
  const forced = flags.forceNewCluster === true && flags.dryRun !== true;
  const kept = flags.keepClients === true;
  const epoch = { ...newEpoch(systemRandom, new SystemTimers().wallTime()), suspendClients: !kept };
  const survivor = await withAdvice(() =>
    forced ? forceSingleMember(storage, logger, epoch) : surveySurvivor(storage, logger),
  );
  if (flags.json === true) printJson({ ...survivor, forced, clientsSuspended: forced && !kept });
  else process.stdout.write(describe(survivor, forced, kept));
  if (!forced && flags.dryRun !== true) {
    throw new CliError('nothing was changed', 'to continue, repeat the command with --force-new-cluster');
  }
}

function describe(survivor: Survivor, forced: boolean, keepsClients: boolean): string {
  const { serverId, clusterId, applied, commit, last, term, confState, pendingConfChanges } = survivor;
  const others = [
    ...new Set([
      ...confState.voters,
      ...confState.votersOutgoing,
      ...confState.learners,
      ...confState.learnersNext,
    ]),
  ].filter((id) => id !== serverId);
  const lines = [
    `server ${serverId} of cluster ${clusterId}`,
    `  applied    ${applied.index} (term ${applied.term})`,
    `  committed  ${commit}, as far as this server knows`,
    `  last entry ${last.index} (term ${last.term}); current term ${term}`,
    `This recovery keeps the whole log, with the ${numbered(last.index - commit, 'entry', 'entries')} that may not be committed.`,
    `It loses acknowledged changes after index ${last.index}, if only other members have them.`,
    'If another member is still readable, run this command there, too, without --force-new-cluster.',
    'Recover the one whose last entry has the higher term, or with equal terms the higher index.',
  ];
  if (pendingConfChanges.length > 0) {
    lines.push(`These changes of membership will not take effect: entries ${pendingConfChanges.join(', ')}.`);
  }
  const only = `${serverId} ${forced ? 'is now' : 'would become'} the only member.`;
  if (others.length === 0) lines.push(only);
  else {
    lines.push(
      `${only} The other members are ${others.join(', ')}.`,
      'Before you start one of them, move its folder meta away: with their old data they would continue',
      'the old cluster beside this one. Then start each with --join, and add it:',
      '  ringfs cluster add ID=HOST:PORT --servers HOST:PORT',
    );
  }
  if (forced) lines.push(...recoveredClientsLines('all clients with keys of their own', keepsClients));
  else lines.push('Clients with keys of their own would be suspended, unless you add --keep-clients.');
  return `${lines.join('\n')}\n`;
}

/** What a restore or a forced recovery says about `clients`, whose revocation it may have lost. */
function recoveredClientsLines(clients: string, kept: boolean): readonly string[] {
  const why = 'because a later revocation would be lost.';
  return kept
    ? [`WARNING: ${clients} keep their keys, even if they were revoked since. See: ringfs client list`]
    : [
        `Suspended: ${clients}, ${why}`,
        'Once the cluster runs, revoke those that must stay out, and let the others in again:',
        '  ringfs client revoke NAME',
        '  ringfs client resume NAME... (or --all)',
      ];
}
