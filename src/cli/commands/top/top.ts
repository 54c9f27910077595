import { ClusterClient } from '../../../admin/cluster-client.ts';
import { findServers } from '../../../admin/discovery/find-servers.ts';
import { withFreeSpace } from '../../../admin/free-space.ts';
import { type ClusterReport, clusterReport, type Target } from '../../../admin/health/cluster-report.ts';
import { eventsBetween } from '../../../admin/health/events.ts';
import { lineOf } from '../../../admin/health/finding.ts';
import { loadBetween, type Sample } from '../../../admin/health/load.ts';
import { allDownError, requireAnswer } from '../../../admin/no-servers.ts';
import { clientsByLoad, type SessionReport } from '../../../admin/sessions.ts';
import { dateOf } from '../../../base/instant.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { CliError } from '../../../text/cli-error.ts';
import { timeText } from '../../../text/local-time.ts';
import { printJson, write } from '../../../text/output.ts';
import { hasTerminal, printable, withControls } from '../../../text/terminal-text.ts';
import type { TopFlags } from '../../definitions/diagnosis.ts';
import { showLive } from '../../live-screen.ts';
import { refusesAll } from '../status.ts';
import { frame, type TopSample } from './frame.ts';

/** Events that are kept. A terminal shows fewer. */
const EVENTS_MAX = 100;
/** The servers are shown on time, even if the leader is slow. */
const CLIENTS_TIMEOUT_MS = 2_000;

const timers = new SystemTimers();

/** A live view of the cluster. Throws CliError. */
export async function runTop(flags: TopFlags): Promise<void> {
  const targets = findServers(flags);
  if (flags.once === true || flags.json === true || !hasTerminal()) await showOnce(targets, flags);
  else await watch(targets, flags);
}

async function sample(targets: readonly Target[]): Promise<TopSample> {
  const report = await clusterReport(targets);
  const atMs = timers.nowMs();
  const [withSpace, clients] = await Promise.all([withFreeSpace(report), clientsOf(report)]);
  return { report: withSpace, atMs, clients };
}

/** Null if no leader answers in time. */
async function clientsOf({ servers, leader }: ClusterReport): Promise<SessionReport[] | null> {
  const address = servers.find(({ id }) => id === leader)?.address;
  if (address === undefined) return null;
  try {
    return await clientsByLoad(new ClusterClient([address], 0), CLIENTS_TIMEOUT_MS);
  } catch (error) {
    if (error instanceof CliError) return null;
    throw error;
  }
}

/** Two samples, because rates need an interval. */
async function showOnce(targets: readonly Target[], { interval, json }: TopFlags): Promise<void> {
  const before = await sample(targets);
  requireAnswer(before.report.servers);
  await timers.sleep(interval * 1000);
  const now = await sample(targets);
  if (json === true) {
    const servers = [...loadBetween(before, now)].map(([id, load]) => ({ id, ...load }));
    return printJson({ servers, clients: now.clients });
  }
  const { columns = Number.POSITIVE_INFINITY, isTTY } = process.stdout;
  const options = { columns, rows: Number.POSITIVE_INFINITY, colors: isTTY };
  await write(withControls(`${frame(now, before, [], options).join('\n')}\n`));
}

async function watch(targets: readonly Target[], { interval }: TopFlags): Promise<void> {
  let before: Sample | undefined;
  const events: string[] = [];
  await showLive(interval * 1000, async () => {
    const now = await sample(targets);
    if (before === undefined && refusesAll(now.report.servers)) throw allDownError(now.report.servers);
    if (before !== undefined) {
      const time = timeText(dateOf(timers.wallTime())).slice(-8);
      events.push(
        ...eventsBetween(before.report, now.report).map((event) => `${time} ${printable(lineOf(event))}`),
      );
      events.splice(0, events.length - EVENTS_MAX);
    }
    const { columns, rows } = process.stdout;
    const lines = frame(now, before, events, { columns, rows, colors: true });
    before = now;
    return lines;
  });
}
