import fs from 'node:fs';
import { ifReadable } from './if-readable.ts';

const TMPFS_MAGIC = 0x0102_1994;

/** Whether the files of this folder are in memory. False if that cannot be told. */
export const isInMemory = (folder: string): boolean =>
  ifReadable(() => fs.statfsSync(folder).type) === TMPFS_MAGIC;
