import { cephfs } from './cephfs.ts';
import { juicefs } from './juicefs.ts';
import { moosefs } from './moosefs.ts';
import type { Recipe } from './recipe.ts';
import { seaweedfs } from './seaweedfs.ts';

/** By their names in `--systems`. */
export const PEERS: Readonly<Record<string, Recipe>> = {
  moosefs: moosefs('MooseFS', false),
  'moosefs-sync': moosefs('MooseFS, synced', true),
  seaweedfs,
  juicefs,
  cephfs,
};
