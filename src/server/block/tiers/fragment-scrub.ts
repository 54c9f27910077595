import { toHex } from '../../../base/bytes.ts';
import { parseObjectName } from '../../../core/tiers/names.ts';
import { fragmentsOn } from '../../../core/tiers/tier.ts';
import { scrubPauseMs } from '../scrub.ts';
import { type Round, TierChore } from './tier-chore.ts';

/**
 * Compares the fragments of this node with their checksums, slowly. A pass begins at a random one.
 */
export class FragmentScrub extends TierChore {
  readonly name = 'the scrub of fragments';

  occasion(): string | undefined {
    return fragmentsOn(this.parts.view.row, this.parts.nodeId).fragments > 0 ? '' : undefined;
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
    const { fragments, options, timers, signal } = this.parts;
    if (parseObjectName(name, '') === undefined) return;
    await round.each([name], async () =>
      timers.sleep(scrubPauseMs(await fragments.scrub(name), options.scrub), signal),
    );
  }
}
