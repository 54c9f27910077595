import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { until } from './commands.ts';
import type { Rig } from './rig.ts';

const WAIT_MS = 60_000;
const BLOCKS_PER_FILE = 8;

/** Files for a tier. The blocks of the workload are too small for one. */
export class LargeFiles {
  readonly #rig: Rig;
  readonly #contents: Buffer[] = [];

  constructor(rig: Rig) {
    this.#rig = rig;
  }

  async add(): Promise<void> {
    const [rig, content] = [this.#rig, randomBytes(BLOCKS_PER_FILE * 4 * 2 ** 20)];
    writeFileSync(rig.scratch('large'), content);
    await rig.operate(rig.metas, 'put', rig.scratch('large'), `/large${this.#contents.length}`);
    this.#contents.push(content);
  }

  async untilInTier(): Promise<void> {
    await until('the blocks are in the tier', WAIT_MS, async () => {
      const { tiers } = JSON.parse(await this.#rig.operate(this.#rig.metas, 'tier', 'list', '--json'));
      return tiers[0].blocks >= this.#contents.length * BLOCKS_PER_FILE;
    });
  }

  /** Throws if a file cannot be read, or has changed. */
  async check(): Promise<void> {
    const rig = this.#rig;
    for (const [at, content] of this.#contents.entries()) {
      await rig.operate(rig.metas, 'get', `/large${at}`, rig.scratch('read'));
      if (!content.equals(readFileSync(rig.scratch('read')))) throw new Error(`/large${at} has changed`);
      rmSync(rig.scratch('read'));
    }
  }
}
