import { readFile } from 'node:fs/promises';
import path from 'node:path';
import * as z from 'zod';
import type { KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import { writeStateFile } from '../../io/os/state-file.ts';
import type { Logger } from '../../ports/logger.ts';
import type { PinStore } from '../../server/block/cluster-pin.ts';
import { checksumOf } from './identity.ts';

/** `pin.json` in the folder of a block store (FORMAT.md). It goes wherever the blocks go. */

const FILE = 'pin.json';

const schema = z.object({
  identity: z.string(),
  epoch: z.string(),
  level: z.number(),
  index: z.number(),
  formerEpochs: z.array(z.string()),
  logSum: z.number().optional(),
  checksum: z.string(),
});

export async function openPinFile(folder: string, logger: Logger): Promise<PinStore> {
  const file = path.join(folder, FILE);
  const save = async (known: KnownCluster): Promise<void> => {
    const { identity, epoch, level, index, formerEpochs, logSum } = known;
    const content = { identity, epoch, level, index, formerEpochs, logSum };
    await writeStateFile(file, `${JSON.stringify({ ...content, checksum: checksumOf(content) })}\n`);
  };
  return { stored: await read(file, logger), save };
}

/** A damaged file counts as none. Then only a cluster that has registered the node accepts it. */
async function read(file: string, logger: Logger): Promise<KnownCluster | undefined> {
  try {
    const { checksum, ...content } = schema.parse(JSON.parse(await readFile(file, 'utf8')));
    if (checksum !== checksumOf(content)) throw new Error('its checksum is wrong');
    return content;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') {
      logger.warn({ err: error, file }, 'a file is damaged, and will be written again');
    }
    return undefined;
  }
}
