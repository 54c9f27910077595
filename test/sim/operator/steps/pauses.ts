import { SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { SHORT_PATIENCE_MS } from '../../../support/meta/patience.ts';
import type { Site } from '../site.ts';

/**
 * A mount with pending changes stops until its delegations or its session have ended. Another mount
 * writes to the same names meanwhile.
 */
export async function pause(site: Site): Promise<void> {
  const { world, users } = site;
  await site.work(200, 1_500);
  const sleeper = site.pick(users);
  const limitMs = site.chance(0.3) ? SESSION_TTL_MS : SHORT_PATIENCE_MS;
  const ms = limitMs + site.between(-1_000, 4_000);
  await site.pause(sleeper, ms);
  const awake = site.sleep(ms);
  const others = users.filter((user) => user !== sleeper);
  // Their work is the same all the time, and would take most of the time of a run.
  for (const user of others) user.stop();
  if (site.chance(0.3)) world.network.breakStreams(sleeper.mount.process.name);
  await site.work(0, 1_000);
  for (const intruder of others) {
    for (let left = site.between(0, 4); left > 0 && sleeper.files.length > 0; left--) {
      await intruder.attempt(() => intruder.append(site.pick(sleeper.files.slice(-5))));
    }
  }
  await awake;
  for (const user of others) user.start();
  await site.work(0, 1_500);
}
