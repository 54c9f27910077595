import { ClusterClient } from '../../admin/cluster-client.ts';
import { renewClientKey } from '../../admin/keys/renew.ts';
import { Backoff } from '../../base/backoff.ts';
import { credentialsOf } from '../../core/namespace/credentials.ts';
import type { Topology } from '../../gen/ringfs/v1/meta.ts';
import { fingerprintsOfPem } from '../../io/tls/certificate.ts';
import { KeyRing } from '../../io/tls/key-ring.ts';
import { processKeys } from '../../io/tls/process-keys.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';

const TIMEOUT_MS = 20_000;
/** A key file that cannot be written fails each attempt. */
const PAUSES = { minMs: 2_000, maxMs: 600_000 };

function isDue(keys: KeyRing, { rights, clusterKeys }: Topology): boolean {
  const own = rights && credentialsOf(rights).find(({ keyId }) => keyId === keys.principal.keyId);
  if (own === undefined || clusterKeys.length === 0) return false;
  if (own.holder === undefined || own.issuer !== clusterKeys[0]) return true;
  return fingerprintsOfPem(keys.identity().authorities).join() !== clusterKeys.join();
}

/**
 * Returns a function that renews the client key of this process, if the answer of a server shows
 * that it is behind. That function never rejects.
 */
export function keyRenewal(
  addresses: () => readonly string[],
  { timers, logger }: { readonly timers: Clock; readonly logger: Logger },
): (told: Topology) => Promise<void> {
  const pauses = new Backoff(PAUSES);
  let nextMs = 0;
  return async (told) => {
    const keys = processKeys();
    if (!(keys instanceof KeyRing) || !isDue(keys, told)) return pauses.reset();
    if (timers.nowMs() < nextMs) return;
    nextMs = Number.POSITIVE_INFINITY;
    try {
      if (await renewClientKey(new ClusterClient(addresses(), TIMEOUT_MS), keys)) {
        logger.info({ file: keys.file, clusterKey: keys.fingerprint }, 'the key file was renewed');
      }
    } catch (error) {
      logger.warn({ err: error, file: keys.file }, 'the key file was not renewed; see: ringfs key renew');
    }
    nextMs = timers.nowMs() + pauses.nextMs();
  };
}
