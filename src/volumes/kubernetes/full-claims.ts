import { posix } from 'node:path';
import type { QuotaInfo } from '../../library/index.ts';
import { fullness } from '../fullness.ts';
import { DATA_FOLDER, folderOf } from '../layout.ts';
import { type KubernetesApi, type ObjectReference, warnOf } from './api.ts';

/** Kubernetes forgets an event after an hour. */
const REPEAT_MS = 30 * 60_000;

/** Warns the claims of full volumes. The kubelet does that only behind a feature gate. */
export class FullClaims {
  readonly #api: KubernetesApi;
  readonly #root: string;
  /** By the name of each volume that is full. */
  readonly #warnedMs = new Map<string, number>();

  constructor(api: KubernetesApi, root: string) {
    this.#api = api;
    this.#root = root;
  }

  async check(quotas: readonly QuotaInfo[], nowMs: number): Promise<void> {
    const full = new Map<string, string>();
    for (const quota of quotas) {
      const name = folderOf(posix.basename(posix.dirname(quota.path ?? '/')));
      const text =
        quota.path === posix.join(this.#root, name, DATA_FOLDER) ? fullness(quota, quota.path) : undefined;
      if (text !== undefined) full.set(name, text);
    }
    for (const [name, warnedMs] of this.#warnedMs) {
      if (!full.has(name) || nowMs - warnedMs >= REPEAT_MS) this.#warnedMs.delete(name);
    }
    for (const [name, text] of full) {
      if (this.#warnedMs.has(name)) continue;
      // A claim whose event is refused must not keep the others from theirs.
      this.#warnedMs.set(name, nowMs);
      const volume = await this.#api.send<{ spec: { claimRef?: ObjectReference } }>(
        'GET',
        `/api/v1/persistentvolumes/${name}`,
      );
      if (volume?.spec.claimRef !== undefined) {
        await warnOf(this.#api, volume.spec.claimRef, 'VolumeFull', text);
      }
    }
  }
}
