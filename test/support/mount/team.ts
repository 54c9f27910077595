import { seededRandom } from '../../../src/base/random.ts';
import type { MetaCluster } from '../meta/meta-cluster.ts';
import { MountScene } from '../meta/mount-scene.ts';
import { PathUser } from './path-user.ts';

export interface Team {
  readonly cluster: MetaCluster;
  readonly users: readonly [PathUser, PathUser, ...PathUser[]];
}

/**
 * Two mounts or more in virtual time, and the directory `shared` that none of them has. A message
 * takes 1 ms, and the log some more.
 */
export function withTeam(mounts: number, work: (team: Team) => Promise<void>): Promise<void> {
  return MountScene.run(async (scene) => {
    const { cluster } = scene;
    cluster.timers.skipTurns();
    scene.delayProposals(() => seededRandom(1));
    const user = async (name: string, worksAhead = true): Promise<PathUser> => {
      const { vfs, meta } = await scene.mount(name, { worksAhead });
      return new PathUser(vfs, meta);
    };
    await (await user('plain', false)).mkdir('shared');
    const users: [PathUser, PathUser] = [await user('m0'), await user('m1')];
    for (let i = 2; i < mounts; i++) users.push(await user(`m${i}`));
    await work({ cluster, users });
  });
}
