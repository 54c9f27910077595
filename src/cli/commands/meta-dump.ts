import path from 'node:path';
import { clientOf } from '../../admin/discovery/find-servers.ts';
import { deniedError } from '../../admin/no-servers.ts';
import { defined } from '../../base/assert.ts';
import { toHex } from '../../base/bytes.ts';
import { writeDumpFile } from '../../daemon/maintenance/dump-file.ts';
import { openStoppedServer, withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { holdsMetadata } from '../../daemon/server/identity.ts';
import type { SnapshotHeader, SnapshotPart, SnapshotTrailer } from '../../gen/ringfs/v1/raft.ts';
import { CallDenied, fetchDump } from '../../io/grpc/admin-client.ts';
import { encodeDump } from '../../server/meta/maintenance/dump-format.ts';
import { offlineDump } from '../../server/meta/maintenance/offline-dump.ts';
import { CliError } from '../../text/cli-error.ts';
import type { DumpFlags } from '../definitions/meta.ts';

/** Writes the metadata of a running cluster, or of a stopped server, to a file. Throws CliError. */
export async function runMetaDump(flags: DumpFlags): Promise<void> {
  const { servers, data } = flags;
  const stopped = servers === undefined && data !== undefined && holdsMetadata(path.resolve(data));
  const seen = new SeenParts();
  await withAdvice(async () => {
    const parts = stopped ? stoppedParts(data) : runningParts(flags);
    const bytes = await writeDumpFile(flags.out, encodeDump(seen.watch(parts)));
    // With `-`, standard output carries the dump.
    report(seen, bytes, flags, flags.out === '-' ? process.stderr : process.stdout);
  });
}

/**
 * The dump has every acknowledged change, from a follower too: it first catches up with the leader.
 */
async function* runningParts(flags: DumpFlags): AsyncIterableIterator<SnapshotPart> {
  const members = await clientOf(flags).members();
  const server = members.find(({ id, role }) =>
    flags.from === undefined ? role === 'leader' : id === flags.from,
  );
  if (server === undefined && flags.from !== undefined) {
    const known = members.map(({ id }) => id).join(', ');
    throw new CliError(`${flags.from} is no member of the cluster`, `its members: ${known}`);
  }
  if (server === undefined) throw new CliError('there is no leader', 'see: ringfs status');
  try {
    yield* fetchDump(server.address);
  } catch (error) {
    if (error instanceof CallDenied) throw deniedError(error.message);
    throw new CliError(`the dump was not finished: ${(error as Error).message}`, 'try again');
  }
}

async function* stoppedParts(data: string): AsyncIterableIterator<SnapshotPart> {
  const { storage, identity } = await openStoppedServer(data);
  yield* offlineDump(storage, identity, (reason) => {
    process.stderr.write(
      `warning: the log in ${storage.location} is damaged (${reason}), so the dump may lack the latest changes\n`,
    );
  });
}

/** Remembers the header and the trailer of a stream of parts. */
class SeenParts {
  header: SnapshotHeader | undefined;
  trailer: SnapshotTrailer | undefined;

  async *watch(parts: AsyncIterable<SnapshotPart>): AsyncIterableIterator<SnapshotPart> {
    for await (const part of parts) {
      if (part.body?.$case === 'header') this.header = part.body.value;
      if (part.body?.$case === 'trailer') this.trailer = part.body.value;
      yield part;
    }
    // A stream without a trailer is incomplete, even if it ended without an error.
    if (this.trailer === undefined) throw new CliError('the dump ended early', 'try again');
  }
}

function report(
  { header, trailer }: SeenParts,
  bytes: number,
  flags: DumpFlags,
  out: NodeJS.WritableStream,
): void {
  const { clusterId, from, meta } = defined(header, 'a stream with a trailer has a header');
  const { rows, sha256 } = defined(trailer, 'checked by watch');
  const index = meta?.index ?? 0;
  if (flags.json === true) {
    const json = {
      file: flags.out,
      clusterId,
      from,
      index,
      term: meta?.term ?? 0,
      rows,
      bytes,
      sha256: toHex(sha256),
    };
    out.write(`${JSON.stringify(json, null, 2)}\n`);
    return;
  }
  out.write(
    `wrote ${flags.out}: cluster ${clusterId} as of index ${index}, from ${from}, ${rows} rows, ${bytes} bytes\n`,
  );
}
