import { unless } from '../../base/errno.ts';
import { credentialsOf } from '../../core/namespace/credentials.ts';
import { LEVEL, levelOf } from '../../core/namespace/level.ts';
import { readCluster } from '../../core/namespace/read.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { Chore, type ChoreComponents } from '../../ports/chore.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';

const INTERVAL_MS = 5_000;
/** Commands at once. A cluster may have 50,000 clients. */
const BATCH_MAX = 64;

const keepsIssuers = async (replica: Replica): Promise<boolean> =>
  levelOf(await readCluster(replica.state)) >= LEVEL.keyIssuers;

/** Records the issuer of a credential that has none. Throws what `Replica.propose` throws. */
export async function noteIssuer(
  replica: Replica,
  name: string,
  keyId: string,
  issuer: string,
): Promise<void> {
  if (!(await keepsIssuers(replica))) return;
  const value = { name, change: { $case: 'note' as const, value: { keyId, issuer } } };
  await proposeOrFail(replica, { $case: 'changeCredentials', value }).catch(unless('ENOENT'));
}

interface IssuerNotesComponents extends ChoreComponents {
  readonly replica: () => Replica | undefined;
  readonly clients: () => Promise<readonly ClientRights[]>;
  /** The fingerprints of the cluster keys, the newest first. */
  readonly accepted: () => readonly string[];
}

/** A credential from below level 7 has no issuer. The leader records its own oldest key as that. */
export class IssuerNotes extends Chore {
  constructor(components: IssuerNotesComponents) {
    const run = async (): Promise<number | undefined> => {
      const [replica, issuer] = [components.replica(), components.accepted().at(-1)];
      if (replica?.isLeader() !== true || issuer === undefined) return undefined;
      if (!(await keepsIssuers(replica))) return undefined;
      const lacking = (await components.clients()).flatMap((client) =>
        credentialsOf(client).flatMap((each) => (each.issuer === undefined ? { client, ...each } : [])),
      );
      const batch = lacking.slice(0, BATCH_MAX);
      await Promise.all(batch.map(({ client, keyId }) => noteIssuer(replica, client.name, keyId, issuer)));
      return lacking.length > batch.length ? 0 : undefined;
    };
    super(components, { intervalMs: INTERVAL_MS, failure: 'the issuers of keys were not recorded', run });
  }
}
