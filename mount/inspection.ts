import { unescape as unescapeUrl } from 'node:querystring';
import type { Squash } from '../src/client/vfs/squash/identity.ts';
import type { MemoryStatus } from '../src/gen/ringfs/v1/admin.ts';
import type { ClusterStamp } from '../src/gen/ringfs/v1/namespace.ts';
import type { Timers } from '../src/ports/clock.ts';
import { ControlClient, type Conversation, type Place } from './control-socket.ts';
import type { WriteMode } from './front-end.ts';
import type { Profiler, Watch } from './profile/profiler.ts';
import type { ProfileFilter, ProfileWindow } from './profile/tally.ts';

/**
 * Questions to the process of a mount, on its control socket. So only the owner of the mount and
 * root can ask them, and they are answered while the cluster is down.
 *
 * `describe` gets a MountDescription. `profile PID UID` gets a ProfileWindow with all that has
 * happened since the last one on this connection; `-` stands for any process or user.
 * `unstored PATH` tells whether a directory may have changes that the servers lack. PATH is
 * relative to the root of the file system, and is encoded as in a URL.
 */

export interface MountDescription {
  readonly version: string;
  readonly pid: number;
  readonly driver: string;
  /** host:port of the metadata servers that the mount knows now. */
  readonly addresses: readonly string[];
  readonly clusterId?: string | undefined;
  /** As in `ClusterStamp`, for `isPlanted`. Absent in 0.4.0. */
  readonly stamp?: Pick<ClusterStamp, 'level' | 'firstGuardedIno'> | undefined;
  /** The path of the file system's root when it was mounted. */
  readonly directory?: string | undefined;
  /** The squash options. */
  readonly squash?: string | undefined;
  /** What the key makes of the users. `squash` has only what the options add to that. */
  readonly keySquash?: Squash | undefined;
  readonly isHard?: boolean | undefined;
  /** Absent in 0.4.0. */
  readonly mode?: WriteMode | undefined;
  /** Absolute. Absent if the cluster has no keys. */
  readonly keyFile?: string | undefined;
  /** Absolute. Absent if the log goes to standard error. */
  readonly logFile?: string | undefined;
  /** Why operations fail now, if the mount knows. */
  readonly problem?: string | undefined;
  /** Workers that were started because one had died. */
  readonly restarts?: number | undefined;
  /** Why the mount would not survive the death of its process. */
  readonly takeoverLimit?: string | undefined;
  /** Failed reads and writes of its cache on disk. */
  readonly cacheFailures?: number | undefined;
  readonly memory?: MemoryStatus | undefined;
  /** Counters, for people. Their form may change with each release. */
  readonly counters: object;
}

const UNSTORED = 'unstored ';
const PROFILE = /^profile (\d+|-) (\d+|-)$/;

/** The side of the mount, for one connection. */
export function inspection(
  profiler: Profiler,
  describe: () => Promise<MountDescription>,
  hasUnstored: (path: string) => Promise<boolean>,
): Conversation {
  let watch: Watch | undefined;
  return {
    answer(line) {
      if (line === 'describe') return describe();
      if (line.startsWith(UNSTORED)) {
        return hasUnstored(unescapeUrl(line.slice(UNSTORED.length))).then(
          (may) => ({ may }),
          () => ({ may: true }),
        );
      }
      const [pid, uid] = PROFILE.exec(line)?.slice(1) ?? [];
      if (pid === undefined) return undefined;
      const numberOf = (text?: string): number | undefined => (text === '-' ? undefined : Number(text));
      watch ??= profiler.watch({ pid: numberOf(pid), uid: numberOf(uid) });
      return watch.take();
    },
    close: () => watch?.close(),
  };
}

/** The process has ended or hung up, or is `silent`: it is stopped or hangs. */
export class InspectionEnded extends Error {
  override readonly name = 'InspectionEnded';
  constructor(silent: boolean) {
    super(`the process of the mount ${silent ? 'does not answer' : 'has ended'}`);
  }
}

/** The side of a command. One question at a time; each may throw InspectionEnded. */
export class MountInspector {
  readonly #client: ControlClient;

  private constructor(client: ControlClient) {
    this.#client = client;
  }

  /** Undefined if no process listens, or if this user may not ask it. */
  static async connect(
    place: Place,
    timers: Pick<Timers, 'after'>,
    folder?: string,
  ): Promise<MountInspector | undefined> {
    const client = await ControlClient.connect(place, timers, folder);
    return client && new MountInspector(client);
  }

  describe(): Promise<MountDescription> {
    return this.#ask('describe');
  }

  /** The first call begins to watch, and its filter stays. */
  profile({ pid, uid }: ProfileFilter): Promise<ProfileWindow> {
    return this.#ask(`profile ${pid ?? '-'} ${uid ?? '-'}`);
  }

  async hasUnstored(path: string): Promise<boolean> {
    return (await this.#ask<{ may: boolean }>(UNSTORED + encodeURIComponent(path))).may;
  }

  close(): void {
    this.#client.close();
  }

  async #ask<T extends object>(question: string): Promise<T> {
    const answer = await this.#client.exchange<T>(question);
    if (typeof answer === 'string') throw new InspectionEnded(answer === 'silent');
    return answer;
  }
}
