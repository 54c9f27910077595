import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { type Codec, encode } from '../../core/encode.ts';
import type { SettingName } from '../../core/namespace/settings.ts';
import type { Setting } from '../../gen/ringfs/v1/settings.ts';
import type { SettingsWrap } from '../../io/tls/cluster-key.ts';
import { askLeader, type ClusterClient } from '../cluster-client.ts';

/** A service stores its state in the same row, so a change can meet a newer row. */
const CHANGE_ATTEMPTS_MAX = 5;

/** The rows of the settings, in a replica or at the leader. */
export interface SettingRows {
  read(name: SettingName): Promise<Setting>;
  /** Resolves with false if the row no longer has this version. */
  replace(row: Setting): Promise<boolean>;
}

/** Its calls throw CliError. */
export function rowsAtLeader(cluster: ClusterClient): SettingRows {
  return {
    read: async (value) =>
      (await askLeader(cluster, 'manageSettings', { ask: { $case: 'read', value } })).value.row!,
    replace: async (value) =>
      (await askLeader(cluster, 'manageSettings', { ask: { $case: 'replace', value } })).value.isReplaced,
  };
}

/** A service with the messages of its row. */
export interface SettingKind<Settings, State> {
  readonly name: SettingName;
  readonly settings: Codec<Settings>;
  readonly state: Codec<State>;
}

export interface SettingValue<Settings, State> {
  /** Undefined if there are none, or if no key opens them. */
  readonly settings: Settings | undefined;
  readonly state: State;
}

export interface StoredSetting<Settings, State> extends SettingValue<Settings, State> {
  readonly row: Setting;
  /** No key of this process opens the settings. */
  readonly isLocked: boolean;
}

/** The row of one service. Only holders of the cluster key can open its settings. */
export class SettingStore<Settings, State> {
  readonly #kind: SettingKind<Settings, State>;
  readonly #rows: SettingRows;
  readonly #wrap: SettingsWrap | undefined;

  constructor(kind: SettingKind<Settings, State>, rows: SettingRows, wrap: SettingsWrap | undefined) {
    this.#kind = kind;
    this.#rows = rows;
    this.#wrap = wrap;
  }

  async read(): Promise<StoredSetting<Settings, State>> {
    const row = await this.#rows.read(this.#kind.name);
    const isSet = row.sealed.length > 0;
    const opened = isSet ? this.#wrap?.open(row.sealed) : undefined;
    return {
      row,
      settings: opened && this.#kind.settings.decode(opened.plain),
      state: this.#kind.state.decode(row.state),
      isLocked: isSet && opened === undefined,
    };
  }

  /** Throws FsError in a cluster without a key. */
  checkKey(): SettingsWrap {
    if (this.#wrap !== undefined) return this.#wrap;
    const why = `the settings of the ${this.#kind.name} need a cluster with a key, which protects their secrets`;
    throw new FsError('EOPNOTSUPP', why);
  }

  /** Leaves the settings as they are. Resolves with false if the row has changed since `read`. */
  replaceState({ row }: StoredSetting<Settings, State>, state: State): Promise<boolean> {
    return this.#rows.replace({ ...row, state: encode(this.#kind.state, state) });
  }

  /**
   * Stores and returns what `next` makes of the row. Calls it again if the row has changed
   * meanwhile. Throws FsError, and the errors of the rows.
   */
  async change(
    next: (stored: StoredSetting<Settings, State>) => Promise<SettingValue<Settings, State>>,
  ): Promise<SettingValue<Settings, State>> {
    const kind = this.#kind;
    for (let attempt = 0; attempt < CHANGE_ATTEMPTS_MAX; attempt++) {
      const stored = await this.read();
      const value = await next(stored);
      const { settings } = value;
      const sealed =
        settings === undefined ? EMPTY_BYTES : this.checkKey().seal(encode(kind.settings, settings));
      const state = encode(kind.state, value.state);
      if (await this.#rows.replace({ ...stored.row, sealed, state })) return value;
    }
    throw new FsError('ESTALE', `the settings of the ${kind.name} keep changing; run the command again`);
  }
}
