import { toHex } from '../../../base/bytes.ts';
import { KIB } from '../../../base/limits.ts';
import type { Random } from '../../../base/random.ts';
import { parseObjectName } from '../../../core/tiers/names.ts';
import { fragmentsOn } from '../../../core/tiers/tier.ts';
import type { ObjectStore } from '../../../ports/object-store.ts';
import type { ScrubOptions } from '../scrub.ts';
import type { LocalFragments } from './local-fragments.ts';
import type { TierParts } from './parts.ts';
import { type Round, TierChore } from './tier-chore.ts';

export interface FragmentScrubComponents extends TierParts {
  readonly files: ObjectStore;
  readonly fragments: LocalFragments;
  readonly random: Random;
}

/**
 * Compares the fragments of this node with their checksums, slowly. A pass begins at a random one.
 */
export class FragmentScrub extends TierChore<FragmentScrubComponents> {
  readonly name = 'the scrub of fragments';
  readonly #options: ScrubOptions;

  constructor(components: FragmentScrubComponents, options: ScrubOptions) {
    super(components);
    this.#options = options;
  }

  occasion(): string | undefined {
    return fragmentsOn(this.parts.view.row, this.parts.nodeId).fragments > 0 ? '' : undefined;
  }

  intervalMs(): number {
    return this.#options.intervalMs;
  }

  async run(round: Round): Promise<void> {
    const { files, random } = this.parts;
    const start = toHex(random.bytes(1));
    for await (const name of files.list('', start)) await this.#check(round, name);
    for await (const name of files.list('')) {
      if (name > start) break;
      await this.#check(round, name);
    }
  }

  async #check(round: Round, name: string): Promise<void> {
    const { fragments, timers, signal } = this.parts;
    if (parseObjectName(name, '') === undefined) return;
    await round.each([name], async () => {
      // 64 KiB on top of each, because a small one costs a seek too.
      const bytes = (await fragments.scrub(name)) + 64 * KIB;
      await timers.sleep((bytes * 1000) / this.#options.bytesPerSecond, signal);
    });
  }
}
