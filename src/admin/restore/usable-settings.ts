import { NO_SETTINGS } from '../../backup/settings.ts';
import { ROOT_INO } from '../../base/ids.ts';
import { withCredentials } from '../../core/namespace/credentials.ts';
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
  const ofNewKey = oldKey === undefined && {
    clients: saved.clients.map((client) => withCredentials(client, [])),
    links: [],
  };
  return { settings: { ...saved, services, ...ofNewKey }, locked };
}
