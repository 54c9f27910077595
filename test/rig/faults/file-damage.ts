import fs from 'node:fs';
import path from 'node:path';
import type { Random } from '../../../src/base/random.ts';
import { ifReadable } from '../../../src/io/os/if-readable.ts';

export const WAYS = ['flipped', 'zeroed', 'truncated', 'deleted'] as const;
export type Way = (typeof WAYS)[number];

const PAGE_BYTES = 4096;
/** A cut of a few bytes looks like a torn write, which a store forgives. */
const SHORT_CUT_BYTES_MAX = 64;

/** What a server has set aside is one kind, whatever it was before. */
const SET_ASIDE = /(?<=^meta\/damaged\/|^block\/(quarantine|index\.damaged)\/).*/;

/** Files whose paths differ only in their numbers are of one kind, such as `meta/rows-N/N.sst`. */
export const kindOf = (file: string): string => file.replace(SET_ASIDE, '*').replaceAll(/\d+/g, 'N');

/** All files below `directory` by their kind, in a fixed order. The paths are relative. */
export function filesByKind(directory: string): Map<string, string[]> {
  const kinds = new Map<string, string[]>();
  const walk = (folder: string): void => {
    // A running server may remove a folder meanwhile.
    const entries = ifReadable(() => fs.readdirSync(path.join(directory, folder), { withFileTypes: true }));
    for (const entry of (entries ?? []).sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const file = path.join(folder, entry.name);
      if (entry.isDirectory()) walk(file);
      else kinds.set(kindOf(file), [...(kinds.get(kindOf(file)) ?? []), file]);
    }
  };
  walk('');
  return kinds;
}

/** Preallocated files end with zeros, where damage would test nothing. */
function usedBytes(content: Uint8Array): number {
  let end = content.length;
  while (end > 0 && content[end - 1] === 0) end--;
  return end;
}

/** A position of a byte that is not zero, so that each way changes something. */
function positionIn(content: Uint8Array, used: number, random: Random): number {
  let at = random.below(used);
  while (content[at] === 0) at++;
  return at;
}

/**
 * Damages a file in place, as a disk does. Returns what was done, or undefined if the file is gone
 * or has no content to damage.
 */
export function damageFile(file: string, way: Way, random: Random): string | undefined {
  const fd = ifReadable(() => fs.openSync(file, 'r+'));
  if (fd === undefined) return undefined;
  try {
    const content = fs.readFileSync(fd);
    const used = usedBytes(content);
    if (way === 'deleted') {
      fs.rmSync(file, { force: true });
      return `deleted with its ${used} bytes`;
    }
    if (used === 0) return undefined;
    const at = positionIn(content, used, random);
    if (way === 'flipped') {
      fs.writeSync(fd, Uint8Array.of(content[at]! ^ (1 << random.below(8))), 0, 1, at);
      return `a bit flipped in byte ${at} of ${used}`;
    }
    if (way === 'zeroed') {
      const start = at - (at % PAGE_BYTES);
      const zeros = new Uint8Array(Math.min(PAGE_BYTES, content.length - start));
      fs.writeSync(fd, zeros, 0, zeros.length, start);
      return `the page at byte ${start} of ${used} zeroed`;
    }
    const length = random.next() < 0.5 ? at : Math.max(0, used - 1 - random.below(SHORT_CUT_BYTES_MAX));
    fs.ftruncateSync(fd, length);
    return `cut from ${used} to ${length} bytes`;
  } finally {
    fs.closeSync(fd);
  }
}
