import { toHex } from '../../../base/bytes.ts';
import type { Random } from '../../../base/random.ts';
import { readDescent } from '../../../core/namespace/descent.ts';
import type { Descent, DescentRequest } from '../../../gen/ringfs/v1/descent.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';

const ID_BYTES = 8;

export interface TimelineComponents {
  readonly replica: Replica;
  readonly random: Random;
}

/** Sets the milestones of one term of the leader. See core/namespace/descent.ts. */
export class Timeline {
  readonly #c: TimelineComponents;
  /** It is never read from the disk, so a clone cannot continue this timeline. */
  #id: string | undefined;

  constructor(components: TimelineComponents) {
    this.#c = components;
  }

  /** Throws what Replica.propose throws. */
  async descent({ setMilestone }: DescentRequest): Promise<Descent> {
    const { replica, random } = this.#c;
    await replica.readBarrier();
    if (setMilestone) {
      this.#id ??= toHex(random.bytes(ID_BYTES));
      await proposeOrFail(replica, { $case: 'setMilestone', value: { timeline: this.#id } });
    }
    await replica.waitApplied(replica.appliedIndex());
    return await readDescent(replica.state);
  }
}
