import { posix } from 'node:path';
import { findAddresses } from '../../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../../admin/discovery/keys.ts';
import type { FileFlags } from '../../../admin/file-session.ts';
import { toBinary } from '../../../base/bytes.ts';
import { RECORD_FILE } from '../../../volumes/layout.ts';
import { VolumeClient } from '../../../volumes/volume-client.ts';
import { asVolumeError } from '../../../volumes/volume-error.ts';
import { treePathText } from '../files/paths.ts';

/** Bounds the memory if other files have the name of a record. */
const VOLUMES_MAX = 100_000;

/** A backup has no quotas, but each volume has a record with its limits. */
export class RestoredVolumes {
  readonly #directories = new Set<string>();

  readonly onFile = (name: Uint8Array, path: Uint8Array): void => {
    if (name.length !== RECORD_FILE.length || toBinary(name) !== RECORD_FILE) return;
    if (this.#directories.size < VOLUMES_MAX) this.#directories.add(posix.dirname(treePathText(path)));
  };

  /** Returns the directories that have got a quota, and why others have not. */
  async setQuotas(flags: FileFlags): Promise<{ quotas: string[]; problem?: string }> {
    const quotas: string[] = [];
    const servers = findAddresses(flags);
    await using client = new VolumeClient(
      async () => ({ servers, keyFile: keyFileInUse(), root: '/' }),
      flags.timeout * 1000,
    );
    try {
      for (const directory of this.#directories) {
        const path = await client.use((volumes) => volumes.restoreLimits(directory));
        if (path !== undefined) quotas.push(path);
      }
    } catch (error) {
      return { quotas, problem: asVolumeError(error).message };
    }
    return { quotas };
  }
}
