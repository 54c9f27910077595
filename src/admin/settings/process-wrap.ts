import type { SettingsWrap } from '../../io/tls/cluster-key.ts';
import { KeyRing } from '../../io/tls/key-ring.ts';
import { processKeys } from '../../io/tls/process-keys.ts';

/** Undefined unless this process has the key of the cluster. */
export function processWrap(): SettingsWrap | undefined {
  const keys = processKeys();
  return keys instanceof KeyRing ? keys.clusterKey?.settingsWrap : undefined;
}
