import { clusterReport, type ServerReport } from '../cluster-report.ts';
import { findServers } from '../find-servers.ts';
import { allDownError } from '../no-servers.ts';
import { formatBytes, printJson, table } from '../output.ts';
import { drainFinding } from '../watch/cluster-findings.ts';
import { lineOf } from '../watch/finding.ts';

export interface StatusFlags {
  readonly data?: string;
  readonly json?: boolean;
}

export async function runStatus(addresses: readonly string[] | undefined, flags: StatusFlags): Promise<void> {
  const report = await clusterReport(findServers({ servers: addresses, data: flags.data }));
  const { health, leader, servers } = report;
  const healthy = servers.filter((server) => server.health === 'ok').length;
  if (flags.json === true) {
    printJson(report);
  } else {
    const notes = notesOn(servers)
      .map((note) => `${note}\n`)
      .join('');
    process.stdout.write(
      `${serverTable(servers)}\n${notes}${health}: ${healthy} of ${servers.length} servers healthy, leader ${leader ?? 'none'}\n`,
    );
  }
  if (servers.every((server) => server.health === 'down')) {
    throw allDownError(servers);
  }
}

/** Totals of the tree, from the server that has applied most. */
function contentNotes(servers: readonly ServerReport[]): string[] {
  const applied = ({ raft }: ServerReport): number => raft?.appliedIndex ?? 0;
  const [newest] = servers.filter(({ content }) => content).sort((a, b) => applied(b) - applied(a));
  if (newest?.content === undefined) return [];
  const { inodes, fileBytes, blockBytes } = newest.content;
  const once = blockBytes === undefined ? '' : `, ${formatBytes(blockBytes)} in different blocks`;
  const copies = servers.reduce((sum, { ring }) => sum + (ring?.storedBytes ?? 0), 0);
  return [
    `${inodes} files and directories: ${formatBytes(fileBytes)}${once}, ${formatBytes(copies)} in all copies`,
  ];
}

/** Cache hits and losses of the present clients, since each of them has started. */
export function clientNotes({ clients }: Pick<ServerReport, 'clients'>): string[] {
  if (clients === undefined) return [];
  const { blockReads, memoryHits, diskHits, changesLost, bytesLost } = clients;
  const notes: string[] = [];
  if (blockReads > 0) {
    notes.push(
      `clients have read blocks ${blockReads} times; cache hits: ${memoryHits} in memory, ${diskHits} on disk`,
    );
  }
  if (changesLost + bytesLost > 0) {
    notes.push(
      `clients have lost ${changesLost} changes and ${formatBytes(bytesLost)} that were not synced; the log of the leader names them`,
    );
  }
  return notes;
}

/** Facts that have no column in the table, one line each. */
function notesOn(servers: readonly ServerReport[]): string[] {
  const notes: string[] = [];
  let shared: string | undefined;
  for (const server of servers) {
    notes.push(...drainFinding(server).map(lineOf));
    const { domains = null, replicas = 0 } = server.ring ?? {};
    if (domains !== null && domains < replicas) {
      shared = `${domains} failure domains for ${replicas} copies: some copies of a block share a domain`;
    }
  }
  return [
    ...contentNotes(servers),
    ...servers.flatMap(clientNotes),
    ...notes,
    ...(shared === undefined ? [] : [shared]),
    ...keyNotes(servers),
  ];
}

/** Says where people without a key get in. */
function keyNotes(servers: readonly ServerReport[]): string[] {
  const open = servers.filter(({ keys }) => keys === null).map(({ id }) => id);
  const notes = servers.flatMap(({ id, keys }) =>
    keys?.acceptsPlain === true
      ? [`${id} also takes connections without keys; open now: ${keys.plainConnections}`]
      : [],
  );
  if (open.length === 0) return notes;
  return [...notes, `no keys at ${open.join(', ')}: everybody who reaches the port may do everything`];
}

function serverTable(servers: readonly ServerReport[]): string {
  const head = [
    'server',
    'address',
    'health',
    'raft',
    'term',
    'commit',
    'applied',
    'ring share',
    'blocks',
    'stored',
    'dead',
    'free',
    'rss',
  ];
  const rows = servers.map((server) => {
    const raft = server.raft as {
      role: string;
      term: number;
      commitIndex: number;
      appliedIndex: number;
    } | null;
    const ring = server.ring as {
      share: number;
      blocks: number;
      storedBytes: number;
      availableBytes: number;
      reclaimableBytes: number;
    } | null;
    return [
      server.id,
      server.address,
      server.detail === '' ? server.health : `${server.health} (${server.detail})`,
      ...(raft === null ? ['-', '-', '-', '-'] : [raft.role, raft.term, raft.commitIndex, raft.appliedIndex]),
      ...(ring === null
        ? ['-', '-', '-', '-', '-']
        : [
            `${(ring.share * 100).toFixed(1)} %`,
            ring.blocks,
            formatBytes(ring.storedBytes),
            formatBytes(ring.reclaimableBytes),
            formatBytes(ring.availableBytes),
          ]),
      server.rssBytes === undefined ? '-' : formatBytes(server.rssBytes),
    ];
  });
  return table(head, rows);
}
