import { newEpoch } from '../../core/namespace/identity.ts';
import { openStoppedServer, withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import {
  forceSingleMember,
  type Survivor,
  surveySurvivor,
} from '../../server/meta/maintenance/force-single.ts';
import { CliError } from '../../text/cli-error.ts';
import { numbered, printJson } from '../../text/output.ts';
import type { RecoverFlags } from '../definitions/meta.ts';
import { recoveredClientsLines } from './recovered-clients.ts';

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
