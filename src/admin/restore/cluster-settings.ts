import { partsOf } from '../../backup/settings.ts';
import { defined } from '../../base/assert.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import { openLinks } from '../../core/namespace/links.ts';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import type { SavedSettings } from '../../gen/ringfs/v1/saved_settings.ts';
import { askLeader, type ClusterClient, listRights } from '../cluster-client.ts';

/** The settings of a cluster on their way into a backup, and back. The functions throw CliError. */

/** Each link rewrites the row of all links. */
const CALL = { timeoutMs: 60_000 };

/** Undefined if the leader is of a release that cannot tell them. */
export async function fetchSettings(
  cluster: ClusterClient,
  leader: ServerStatus,
): Promise<SavedSettings | undefined> {
  if ((leader.levelMax ?? LEVEL.base) < LEVEL.restores) return undefined;
  cluster.progressed();
  const { value } = await askLeader(cluster, 'manageRestore', { ask: { $case: 'save', value: {} } }, CALL);
  const saved = defined(value.saved, 'the settings');
  const clients = await listRights(cluster);
  return {
    ...saved,
    cluster: saved.cluster && { ...saved.cluster, keyFingerprint: leader.keys?.fingerprint ?? '' },
    clients,
    // The row keeps the links of revoked tokens until its next change.
    links: openLinks(saved.links, clients, 0).map(({ link }) => link),
  };
}

/** Can be repeated. Returns the settings that the cluster has refused, for people. */
export async function loadSettings(cluster: ClusterClient, settings: SavedSettings): Promise<string[]> {
  const leftOut: string[] = [];
  for (const value of partsOf(settings)) {
    cluster.progressed();
    const answer = await askLeader(cluster, 'manageRestore', { ask: { $case: 'load', value } }, CALL);
    leftOut.push(...answer.value.leftOut);
  }
  return leftOut;
}
