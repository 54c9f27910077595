/**
 * Tells a cache how long a reader needs the views that it got. A cache may free content whose
 * readers have all released their pins. Without a release, only the garbage collector frees it.
 */
export class Pins {
  #releases: (() => void)[] = [];

  add(release: () => void): void {
    this.#releases.push(release);
  }

  /** No view may be used afterwards. */
  release(): void {
    const releases = this.#releases;
    this.#releases = [];
    for (const release of releases) release();
  }
}
