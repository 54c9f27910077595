// @ts-check
import { peek } from './requests.js';

/** After a failure. The folder is listed at intervals meanwhile. */
const RETRY_MS = 30_000;
/** The row of a subfolder has the time of the last change of its entries. */
const DEPTH = '2';

/** Tells whether the shown folder may have changed, by `/v1/changes`. */
export class FolderWatch {
  /** The watched folder, percent-encoded. @type {string | undefined} */
  #folder;
  #stop = new AbortController();
  /** The gateway will tell the next change. */
  #isLive = false;
  #hasChanged = true;

  /** Whether a new listing could differ from the last one. */
  get isStale() {
    return this.#hasChanged || !this.#isLive;
  }

  /** To be called before each listing. */
  listing() {
    this.#hasChanged = false;
  }

  /**
   * Undefined ends the request, because browsers have few connections to one host.
   * @param {string | undefined} folder
   */
  watch(folder) {
    if (folder === this.#folder) return;
    this.#folder = folder;
    this.#isLive = false;
    this.#stop.abort();
    this.#stop = new AbortController();
    if (folder !== undefined) void this.#run(folder, this.#stop.signal);
  }

  /**
   * @param {string} folder
   * @param {AbortSignal} signal
   */
  async #run(folder, signal) {
    const query = new URLSearchParams({ depth: DEPTH });
    while (!signal.aborted) {
      // The listing reports failures, and asks for a login.
      const page = await peek(`/v1/changes${folder}?${query}`, { signal });
      if (signal.aborted) return;
      // The last listing may be older than the first cursor.
      this.#hasChanged ||= !this.#isLive || page?.changes.length !== 0;
      this.#isLive = page !== undefined;
      if (page !== undefined) query.set('since', page.cursor);
      else {
        query.delete('since');
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      }
    }
  }
}
