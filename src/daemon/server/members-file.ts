import { readFile } from 'node:fs/promises';
import path from 'node:path';
import * as z from 'zod';
import { isAddress } from '../../base/address.ts';
import { writeStateFile } from '../../io/os/state-file.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ServerOptions } from './server-options.ts';

/**
 * `members.json` of a server without metadata (FORMAT.md). With it, the server finds its cluster
 * after all servers of --join have left. It is only a hint, so its loss stops nothing.
 */

const schema = z.object({ settings: z.string(), members: z.array(z.string().refine(isAddress)) });

type Options = Pick<ServerOptions, 'data' | 'advertise' | 'contacts'>;

export interface MembersFile {
  readonly stored: readonly string[];
  /** Writes the file if it would lead to a further member. Never rejects. */
  save(members: readonly string[]): Promise<void>;
}

export async function openMembersFile(
  { data, advertise, contacts }: Options,
  logger: Logger,
): Promise<MembersFile> {
  const file = path.join(data, 'members.json');
  // A cloned disk that is started with other addresses must not find its original.
  const settings = [advertise, ...contacts].join(',');
  const found = await readFile(file, 'utf8')
    .then((text) => schema.parse(JSON.parse(text)))
    .catch(() => undefined);
  const stored = found?.settings === settings ? found.members : [];
  let saved: readonly string[] = stored;
  const save = async (members: readonly string[]): Promise<void> => {
    if (members.every((address) => saved.includes(address) || contacts.includes(address))) return;
    try {
      await writeStateFile(file, `${JSON.stringify({ settings, members })}\n`);
      saved = members;
    } catch (error) {
      logger.debug({ err: error, file }, 'the addresses of the metadata servers could not be saved');
    }
  };
  return { stored, save };
}
