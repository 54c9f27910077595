import { delegableOver } from '../../../src/core/namespace/delegations.ts';
import { proposeCommand } from '../../../src/server/meta/propose.ts';
import type { Replica } from '../../../src/server/meta/replica.ts';
import type { SimWorld } from './world.ts';

/**
 * Delegates what a commit has changed to its session, without the pauses of the leader's policy. So
 * directories and their files often have different holders. All clients must work ahead.
 */
export function grantEagerly(replica: Replica, world: SimWorld): Replica {
  const share = world.options.eagerGrants;
  if (share === 0) return replica;
  const random = world.random(`eager grants ${replica.id} ${world.nowMs}`);
  replica.onApplied((batch) => {
    for (const { session, result, changes } of batch.map(({ outcome }) => outcome)) {
      if (!replica.isLeader() || result.body?.$case !== 'ok' || random.next() >= share) continue;
      // Another client may cover the home of a file with several names. Only the policy asks that.
      const inos = (changes?.inodes ?? []).flatMap(({ attr }) =>
        delegableOver(attr).filter((ino) => ino === attr.ino || ino === attr.parent),
      );
      if (inos.length === 0) continue;
      const value = { session, inos: [inos[random.below(inos.length)]!] };
      // A proposal that is lost with its leader is only one grant less.
      world.queue.after(0, () => void proposeCommand(replica, { $case: 'delegate', value }).catch(() => 0));
    }
  });
  return replica;
}
