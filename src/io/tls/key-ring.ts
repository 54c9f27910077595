import { readFileSync, statSync } from 'node:fs';
import type { Principal } from '../../core/rules/access.ts';
import type { Clock, TimerHandle, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ContentKey, TlsIdentity, TransportKeys } from '../../ports/transport-keys.ts';
import { fingerprintOfPem } from './certificate.ts';
import { parseClientKey } from './client-key.ts';
import { ClusterKey, isClusterKey } from './cluster-key.ts';
import { parseContentKey } from './content-key.ts';
import { KeyError } from './key-error.ts';
import { keyTextOf } from './key-text.ts';

const DAY_MS = 86_400_000;
/** Certificates that a process issues to itself. */
const OWN_CERTIFICATE_MS = 90 * DAY_MS;
export const RENEWAL_AGE_MS = 30 * DAY_MS;
/** If the clock is set back by more, the certificate is issued anew: it may not be valid yet. */
export const SET_BACK_MS_MAX = 3_600_000;
/** Interval of looks at the key file, and at the age of the certificate. */
export const KEY_CHECK_MS = 5_000;
/** Permission bits of users other than the owner and the group. */
const OTHERS = 0o007;

interface Loaded {
  readonly text: string;
  readonly principal: Principal;
  readonly fingerprint: string;
  readonly identity: TlsIdentity;
  /** Time of a new certificate. Undefined: the key file has the certificate. */
  readonly renewMs: number | undefined;
  /** Undefined: the file has the key of a client. */
  readonly clusterKey: ClusterKey | undefined;
  readonly contentKey: ContentKey | undefined;
}

/** The keys of a process, from its key file. `watch` keeps them up to date. */
export class KeyRing implements TransportKeys {
  readonly #clock: Clock;
  readonly #file: string;
  readonly #principal: Principal;
  readonly #listeners = new Set<() => void>();
  #loaded: Loaded;
  #timer: TimerHandle | undefined;
  #problem: string | undefined;

  /** `principal` is who this process is with the key of the cluster. Throws KeyError. */
  constructor(clock: Clock, file: string, principal: Principal) {
    this.#clock = clock;
    this.#file = file;
    this.#principal = principal;
    this.#loaded = this.#load(readKeyFile(file));
  }

  get file(): string {
    return this.#file;
  }

  get principal(): Principal {
    return this.#loaded.principal;
  }

  get fingerprint(): string {
    return this.#loaded.fingerprint;
  }

  /** Why the last look at the key file failed. The earlier keys stay in use meanwhile. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Undefined if the file has the key of a client. */
  get clusterKey(): ClusterKey | undefined {
    return this.#loaded.clusterKey;
  }

  get contentKey(): ContentKey | undefined {
    return this.#loaded.contentKey;
  }

  identity(): TlsIdentity {
    return this.#loaded.identity;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Renews the certificate in time, and follows changes of the key file. */
  watch(timers: Timers, logger?: Logger): void {
    this.#timer = timers.after(KEY_CHECK_MS, () => {
      this.refresh(logger);
      this.watch(timers, logger);
    });
  }

  close(): void {
    this.#timer?.cancel();
  }

  refresh(logger?: Logger): void {
    const { renewMs, fingerprint, text } = this.#loaded;
    const leftMs = renewMs === undefined ? undefined : renewMs - this.#nowMs();
    const due = leftMs !== undefined && (leftMs <= 0 || leftMs > RENEWAL_AGE_MS + SET_BACK_MS_MAX);
    const next = this.#loadChanged(logger) ?? (due ? this.#load(text) : undefined);
    if (next === undefined) return;
    this.#loaded = next;
    logger?.info({ before: fingerprint, now: this.fingerprint }, 'the keys of this process were renewed');
    for (const listener of this.#listeners) listener();
  }

  /** Undefined if the key file is unchanged, or cannot be used. */
  #loadChanged(logger: Logger | undefined): Loaded | undefined {
    try {
      const text = readKeyFile(this.#file);
      const loaded = text === this.#loaded.text ? undefined : this.#load(text);
      this.#problem = undefined;
      return loaded;
    } catch (error) {
      if (!(error instanceof KeyError)) throw error;
      if (this.#problem !== error.message) {
        logger?.error({ err: error, file: this.#file }, 'the key file cannot be used; the earlier keys stay');
      }
      this.#problem = error.message;
      return undefined;
    }
  }

  #nowMs(): number {
    return this.#clock.wallTime().sec * 1000;
  }

  #load(text: string): Loaded {
    const contentKey = parseContentKey(text);
    if (!isClusterKey(text)) {
      const { principal, identity } = parseClientKey(text);
      const fingerprint = fingerprintOfPem(identity.authorities);
      return {
        text,
        principal,
        fingerprint,
        identity,
        renewMs: undefined,
        clusterKey: undefined,
        contentKey,
      };
    }
    const key = ClusterKey.parse(text);
    const nowMs = this.#nowMs();
    return {
      text,
      principal: this.#principal,
      fingerprint: key.fingerprint,
      identity: key.issue(this.#principal, nowMs, nowMs + OWN_CERTIFICATE_MS),
      renewMs: nowMs + RENEWAL_AGE_MS,
      clusterKey: key,
      contentKey,
    };
  }
}

/** Throws KeyError. */
export function readKeyFile(file: string): string {
  try {
    const { mode } = statSync(file);
    if ((mode & OTHERS) !== 0) {
      throw new KeyError(
        `every user of this machine has access to ${file}: run chmod o= ${file}, or for a Secret of Kubernetes set defaultMode: 0440 and an fsGroup`,
      );
    }
    return keyTextOf(readFileSync(file));
  } catch (error) {
    if (error instanceof KeyError) throw error;
    throw new KeyError(`cannot read the key file ${file}: ${(error as Error).message}`);
  }
}
