/** With paths of the longest length, a page is still far smaller than the largest block. */
const PATHS_LISTED_MAX = 100;

/** The number of some paths, and the first of them as text. */
export interface PathList {
  count: number;
  readonly paths: string[];
}

export const noPaths = (): PathList => ({ count: 0, paths: [] });

export function addPath(list: PathList, path: Uint8Array): void {
  if (list.count++ < PATHS_LISTED_MAX) list.paths.push(Buffer.from(path).toString() || '/');
}
