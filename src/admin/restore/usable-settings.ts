import { NO_SETTINGS } from '../../backup/settings.ts';
import { ROOT_INO } from '../../base/ids.ts';
import { credentialsOf, withCredentials } from '../../core/namespace/credentials.ts';
import { KEEP_SECONDS_DEFAULT } from '../../core/namespace/limits.ts';
import type { SavedSettings } from '../../gen/ringfs/v1/saved_settings.ts';
import type { SettingsWrap } from '../../io/tls/cluster-key.ts';

export interface UsableSettings {
  readonly settings: SavedSettings;
  /** The names of the services whose settings the key does not open. */
  readonly locked: readonly string[];
}

/**
 * The settings that work in the restored cluster, so that its lists show nothing that is dead.
 * `oldKey` is undefined if the cluster has a new key. Without `saved`, they are a new cluster's.
 */
export function usableSettings(
  saved: SavedSettings | undefined,
  oldKey: SettingsWrap | undefined,
): UsableSettings {
  if (saved === undefined) {
    const retentions = [{ root: ROOT_INO, path: '/', keepSeconds: KEEP_SECONDS_DEFAULT }];
    return { settings: { ...NO_SETTINGS, retentions }, locked: [] };
  }
  const services = saved.services.filter(({ sealed }) => oldKey?.open(sealed) !== undefined);
  const locked = saved.services.filter((each) => !services.includes(each)).map(({ name }) => name);
  // The leader would take its own key for an issuer that is not recorded.
  const issuer = saved.cluster?.keyFingerprint || undefined;
  const clients = saved.clients.map((client) => {
    if (oldKey === undefined) return withCredentials(client, []);
    const all = credentialsOf(client).map((each) => ({ ...each, issuer: each.issuer ?? issuer }));
    return issuer === undefined ? client : withCredentials(client, all);
  });
  return {
    settings: { ...saved, services, clients, links: oldKey === undefined ? [] : saved.links },
    locked,
  };
}
