import { MirrorRole, type MirrorRow } from '../../../gen/ringfs/v1/mirror.ts';
import { TABLE } from '../keys.ts';
import { MIRROR } from '../rows.ts';
import type { RowSource, Rows } from '../types.ts';

/** The role of a cluster in a mirror, and what follows from it. See docs/internals/mirror.md. */

export const MIRROR_KEY: Uint8Array = Uint8Array.of(TABLE.mirror);

/** The snapshot that a standby shows. No user can give one this name. */
export const SHOWN_SNAPSHOT = 'mirror:shown';

export const NO_MIRROR: MirrorRow = {
  role: MirrorRole.UNSPECIFIED,
  source: undefined,
  ownMoment: 0,
  shown: 0,
  writer: 0,
  version: 0,
  standbys: [],
};

export const mirrorOf = (rows: Rows): MirrorRow => rows.read(MIRROR_KEY, MIRROR) ?? NO_MIRROR;

export async function readMirror(source: RowSource): Promise<MirrorRow> {
  const bytes = await source.get(MIRROR_KEY);
  return bytes === undefined ? NO_MIRROR : MIRROR.decode(bytes);
}

export const takesWrites = ({ role }: MirrorRow): boolean => role === MirrorRole.UNSPECIFIED;

/** The live rows are between two moments of the source. Only the writer may see them. */
export const isUnfinished = ({ writer }: MirrorRow): boolean => writer !== 0;

export const UNFINISHED = 'the standby is in the middle of a delta; see: ringfs mirror status';

export const readOnlyReason = ({ role }: MirrorRow): string =>
  `the cluster is ${role === MirrorRole.FROZEN ? 'frozen' : 'a standby'}; see: ringfs mirror status`;

export const damagedPaths = ({ damaged }: MirrorRow): Uint8Array[] =>
  damaged?.files.map(({ path }) => path) ?? [];
