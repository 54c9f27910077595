import { readFile } from 'node:fs/promises';
import path from 'node:path';
import * as z from 'zod';
import type { ServerId } from '../../base/ids.ts';
import { crc32 } from '../../content/checksum.ts';
import type { GrpcRaftTransport } from '../../io/grpc/raft-transport.ts';
import { writeStateFile } from '../../io/os/state-file.ts';
import type { Logger } from '../../ports/logger.ts';
import { GarbageGrace, type StoredGrace } from '../../server/meta/grace/garbage-grace.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

/** meta/retention.json (FORMAT.md). It belongs to the log, whose indexes it names. */

const FORMAT = 1;
const ASK_TIMEOUT_MS = 3_000;
const count = z.number().int().nonnegative();
const schema = z.strictObject({
  format: z.literal(FORMAT),
  chosenMs: z.record(z.string(), count),
  history: z.array(z.tuple([count, count])),
  checksum: count,
});

const checksumOf = (content: object): number => crc32(Buffer.from(JSON.stringify(content)));
const fileIn = (data: string): string => path.join(data, 'meta', 'retention.json');

/** Undefined if the file is missing or damaged. The grace period then begins anew. */
export async function readGrace(data: string, logger: Logger): Promise<StoredGrace | undefined> {
  try {
    const { checksum, ...content } = schema.parse(JSON.parse(await readFile(fileIn(data), 'utf8')));
    if (checksum !== checksumOf(content)) throw new Error('its checksum is wrong');
    return {
      chosenMs: content.chosenMs,
      history: content.history.map(([ageMs, index]) => ({ ageMs, index })),
    };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    logger.warn(
      { err: error, file: fileIn(data) },
      'the ages of deleted data are lost: their grace period begins anew',
    );
    return undefined;
  }
}

export async function writeGrace(data: string, { chosenMs, history }: StoredGrace): Promise<void> {
  const content = { format: FORMAT, chosenMs, history: history.map(({ ageMs, index }) => [ageMs, index]) };
  await writeStateFile(fileIn(data), JSON.stringify({ ...content, checksum: checksumOf(content) }));
}

/** The grace period of a metadata server, composed with the disk and network of this machine. */
export async function garbageGraceOf(
  replica: Replica,
  transport: GrpcRaftTransport,
  { timers, logger }: Pick<RoleComponents, 'timers' | 'logger'>,
  { data, gcGraceMs, clusterId }: ServerOptions,
): Promise<GarbageGrace> {
  const askChosenMs = async (id: string, address: string): Promise<number | undefined> => {
    const status = await transport.statusOf(id as ServerId, address, ASK_TIMEOUT_MS);
    if (status.id !== id || status.clusterId !== clusterId) throw new Error(`${id} is not at ${address}`);
    return status.choices?.gcGraceMs;
  };
  const save = (stored: StoredGrace): Promise<void> => writeGrace(data, stored);
  return new GarbageGrace(
    { replica, timers, logger, askChosenMs, save },
    { chosenMs: gcGraceMs, stored: await readGrace(data, logger) },
  );
}
