import { FsError } from '../../base/errno.ts';
import { encode } from '../../core/encode.ts';
import { readAlerts } from '../../core/namespace/alerts.ts';
import { AlertSettings, type Alerts } from '../../gen/ringfs/v1/alerts.ts';
import type { SettingsWrap } from '../../io/tls/cluster-key.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';

export interface StoredAlerts {
  readonly row: Alerts;
  /** Undefined if there are none, or if `isLocked`. */
  readonly settings: AlertSettings | undefined;
  /** No key of this server opens the settings. */
  readonly isLocked: boolean;
  /** Only the key that is being replaced opens them. */
  readonly hasOldKey: boolean;
}

/** The row of the alerts, as the replica of this server has it. */
export class AlertStore {
  readonly #replica: Replica;
  readonly #wrap: SettingsWrap | undefined;

  constructor(replica: Replica, wrap: SettingsWrap | undefined) {
    this.#replica = replica;
    this.#wrap = wrap;
  }

  async read(): Promise<StoredAlerts> {
    const row = await readAlerts(this.#replica.state);
    const isSet = row.sealedSettings.length > 0;
    const opened = isSet ? this.#wrap?.open(row.sealedSettings) : undefined;
    const settings = opened && AlertSettings.decode(opened.plain);
    return { row, settings, isLocked: isSet && opened === undefined, hasOldKey: opened?.hasOldKey === true };
  }

  /** Throws FsError for a cluster without a key. */
  seal(settings: AlertSettings): Uint8Array {
    if (this.#wrap !== undefined) return this.#wrap.seal(encode(AlertSettings, settings));
    throw new FsError('EOPNOTSUPP', 'alerts need a cluster with a key, which protects their passwords');
  }

  /** Returns false if the row no longer has this version. Throws what a proposal throws. */
  async replace(value: Alerts): Promise<boolean> {
    return (await proposeOrFail(this.#replica, { $case: 'changeAlerts', value })) === 1;
  }
}
