import { asFsError, FsError } from '../../../base/errno.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import { SETTING_NAMES, type SettingName } from '../../../core/namespace/paths/settings.ts';
import { RESTORED_TREES_MAX } from '../../../core/rules/versions.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { NewInode } from '../../vfs/restore/op-queue.ts';
import { textOf } from '../file-info.ts';
import type { HistoryComponents } from './components.ts';
import { attrIn, type Names, type Past, presentOf } from './past.ts';

/** A setting of a directory that was replaced or removed. */
export interface RestoredSetting {
  readonly kind: SettingName;
  /** Of a schedule or a client. A caller with a client key is told none. */
  readonly name?: string;
  readonly path: string;
  /** Why the setting no longer holds for the path. Absent: it does. */
  readonly problem?: string;
}

/** Has the leader give the settings of their paths to the directories of one restore. */
export class Inheritance {
  readonly #c: HistoryComponents;
  readonly #made: NewInode[] = [];
  /** An undelete of two steps may meet a setting twice. */
  readonly #settings = new Map<string, RestoredSetting>();

  constructor(components: HistoryComponents) {
    this.#c = components;
  }

  readonly onTree = (top: NewInode): void => {
    if (this.#made.length < RESTORED_TREES_MAX) this.#made.push(top);
  };

  /** For the result of the restore. */
  get report(): { readonly settings?: readonly RestoredSetting[] } {
    return this.#settings.size === 0 ? {} : { settings: [...this.#settings.values()] };
  }

  /**
   * After a copy has got `path`. `original` is its source, if that had the same path. `aside` is
   * the new path of the replaced entry.
   */
  async handOver({ snapshot }: Past, original: Attr | undefined, path: Names, aside?: Names): Promise<void> {
    const { present, visitor } = this.#c;
    const top = await attrIn(presentOf(this.#c), path, undefined);
    const old = aside && (await attrIn(presentOf(this.#c), aside, undefined));
    const replaced = old !== undefined && isDirectory(old) ? old.ino : undefined;
    if (top === undefined || (!isDirectory(top) && replaced === undefined)) return;
    const made = { inos: this.#made.splice(0).map(({ ino }) => ino), time: present.now() };
    const request = { top: top.ino, original: original?.ino, moment: snapshot.moment, aside: replaced, made };
    const handed = await present.settings?.handOver(request).catch((cause: unknown) => {
      const state =
        'the files are restored, but quotas, retentions, schedules and clients may need to be set again';
      throw new FsError('EIO', `${state} (${asFsError(cause).message})`, { cause });
    });
    for (const { kind, name, path: below, problem } of handed ?? []) {
      this.#settings.set(`${kind} ${name} ${textOf(bytesOfNames(path))}${below}`, {
        kind: SETTING_NAMES[kind]!,
        ...(name !== '' && visitor === undefined && { name }),
        path: textOf(bytesOfNames(path)) + below,
        ...(problem !== undefined && { problem }),
      });
    }
  }
}
