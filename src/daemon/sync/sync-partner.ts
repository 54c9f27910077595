import { readFileSync } from 'node:fs';
import * as z from 'zod';
import { followed, isMadeAtBase, relationOf } from '../../core/namespace/identity.ts';
import type { ClusterStamp } from '../../gen/ringfs/v1/namespace.ts';
import { writeStateFileSync } from '../../io/os/state-file.ts';

/** The folder belongs to another directory or cluster, or has lost its state. */
export class WrongPartner extends Error {
  override readonly name = 'WrongPartner';
}

const schema = z.object({
  format: z.literal(1),
  clusterId: z.string(),
  directory: z.string(),
  /** As of the last sync. RingFS 0.1.0 neither writes nor reads it. */
  cluster: z
    .object({
      identity: z.string(),
      epoch: z.string(),
      level: z.number(),
      index: z.number(),
      formerEpochs: z.array(z.string()),
      firstGuardedIno: z.number().optional(),
    })
    .optional(),
});
type Stored = z.infer<typeof schema>;

/** `partner.json` of a synced folder: the directory and the history that its index describes. */
export class SyncPartner {
  readonly #file: string;
  readonly #folder: string;
  readonly #wanted: Stored;

  constructor(file: string, folder: string, wanted: Pick<Stored, 'clusterId' | 'directory'>) {
    this.#file = file;
    this.#folder = folder;
    this.#wanted = { format: 1, ...wanted };
  }

  get exists(): boolean {
    return this.#read() !== undefined;
  }

  /**
   * Whether the cluster with this stamp has all that the index says both sides had. After a restore
   * it may lack files, which must not look deleted. Throws WrongPartner.
   */
  continuesIn(stamp: ClusterStamp | undefined): boolean {
    const stored = this.#read();
    if (stored === undefined) return true;
    const relation = stored.cluster && relationOf(stored.cluster, stamp);
    if (stored.clusterId !== this.#wanted.clusterId || relation === 'foreign') {
      throw new WrongPartner(`${this.#folder} is synced with another cluster`);
    }
    if (stored.directory !== this.#wanted.directory) {
      throw new WrongPartner(
        `${this.#folder} is synced with ${stored.directory === '' ? '/' : stored.directory}`,
      );
    }
    if (relation !== undefined) return relation === 'same';
    // The last sync was by RingFS 0.1.0. A cluster that was made or recovered by a later one is in
    // doubt.
    return stamp === undefined || (stamp.epoch === '' && isMadeAtBase(stamp));
  }

  /** Records that the index describes this history. */
  record(stamp: ClusterStamp | undefined): void {
    const stored = this.#read();
    const cluster = stamp === undefined ? stored?.cluster : followed(stored?.cluster, stamp);
    const text = `${JSON.stringify({ ...this.#wanted, cluster })}\n`;
    if (text === `${JSON.stringify(stored)}\n`) return;
    writeStateFileSync(this.#file, text);
  }

  #read(): Stored | undefined {
    try {
      return schema.parse(JSON.parse(readFileSync(this.#file, 'utf8')));
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      if (!(thrown instanceof SyntaxError || thrown instanceof z.ZodError)) throw thrown;
      throw new WrongPartner(`${this.#file} is damaged, or of a later release`);
    }
  }
}
