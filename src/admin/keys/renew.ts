import { fingerprintsOfPem } from '../../io/tls/certificate.ts';
import { formatClientKey } from '../../io/tls/client-key.ts';
import { formatContentKey } from '../../io/tls/content-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { replaceClientKey } from '../../io/tls/key-file.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { CliError } from '../../text/cli-error.ts';
import { askLeader, type ClusterClient } from '../cluster-client.ts';

const HINT = 'an administrator gives this machine a new key with: ringfs invite client NAME';

/**
 * Brings the key file of a client up to the keys of the cluster. `keys` are those of this process.
 * Resolves with whether the file has changed. Throws CliError.
 */
export async function renewClientKey(cluster: ClusterClient, keys: KeyRing): Promise<boolean> {
  const ask = async () => {
    const trusted = fingerprintsOfPem(keys.identity().authorities);
    return (await askLeader(cluster, 'renewKey', { trusted }, { hint: HINT })).value;
  };
  const identity = keys.identity();
  const renewed = await ask();
  if (renewed.certificates === '') return false;
  keys.refresh();
  if (keys.problem !== undefined) throw new CliError(keys.problem);
  // Otherwise an operator or another mount has just replaced the file.
  if (keys.identity() === identity) {
    const content = keys.contentKey === undefined ? '' : `${formatContentKey(keys.contentKey.secret)}\n`;
    const text = formatClientKey({ principal: keys.principal, identity: { ...identity, ...renewed } });
    try {
      replaceClientKey(keys.file, `${text}${content}`);
    } catch (error) {
      if (!(error instanceof KeyError)) throw error;
      throw new CliError(error.message, 'renew a copy with ringfs key renew --key COPY, and put it there');
    }
    keys.refresh();
  }
  // This call shows the new certificate, so the leader records it.
  await ask();
  return true;
}
