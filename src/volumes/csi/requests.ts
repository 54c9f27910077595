/** The fields that several calls of CSI share. All functions throw VolumeError. */
import type { Access, SizeRange } from '../../gen/ringfs/kubernetes/csi.ts';
import { parseNamed, parseUserId } from '../../text/values.ts';
import type { BindFlags } from '../node/bind-mounts.ts';
import { invalid, VolumeError } from '../volume-error.ts';

/** Access modes are numbered from 1. Two of them are for readers. */
const MODE_MAX = 7;
const READER_MODES: readonly number[] = [2, 3];
const SINGLE_POD_MODE = 6;
/** ReadWriteOnce, from an older and from a newer kubelet. */
const SINGLE_NODE_MODES: readonly number[] = [1, 7];
const FLAGS: readonly string[] = ['ro', 'rw', 'noexec', 'exec', 'nosuid', 'nodev', 'noatime', 'relatime'];

export function required<T>(field: string, value: T | undefined): T {
  const isEmpty = value === '' || (Array.isArray(value) && value.length === 0);
  if (value === undefined || isEmpty) throw invalid(`the request lacks ${field}`);
  return value;
}

interface ParsedAccess extends BindFlags {
  readonly gid: number | undefined;
  /** Only the pods of one node may write to the volume. */
  readonly isForOneNode: boolean;
}

export function parseAccess({ mount, mode }: Access): ParsedAccess {
  if (mount === undefined) throw invalid('RingFS has no block devices', 'use volumeMode: Filesystem');
  if (mode === undefined || mode.value < 1 || mode.value > MODE_MAX) {
    throw invalid('the access mode is unknown');
  }
  if (!['', 'ringfs'].includes(mount.type)) {
    throw invalid(`a volume of RingFS cannot have the type ${mount.type}`, 'leave fsType out');
  }
  const flags = mount.flags.flatMap((text) => text.split(','));
  const unknown = flags.find((flag) => !FLAGS.includes(flag));
  if (unknown !== undefined) {
    throw invalid(
      `a volume cannot have the mount option '${unknown.split('=')[0]}'`,
      "use only ro and noexec, and give options for the whole node in the chart's mount.options",
    );
  }
  return {
    ro: flags.includes('ro') || READER_MODES.includes(mode.value),
    noexec: flags.includes('noexec'),
    isExclusive: mode.value === SINGLE_POD_MODE,
    isForOneNode: SINGLE_NODE_MODES.includes(mode.value),
    gid: mount.group === '' ? undefined : parseNamed('fsGroup', mount.group, parseUserId),
  };
}

/** The size to give to a volume. Undefined: no limit. */
export function bytesIn(range: SizeRange | undefined): number | undefined {
  const { bytesMin = 0, bytesMax = 0 } = range ?? {};
  if (bytesMin < 0 || bytesMax < 0 || (bytesMax > 0 && bytesMax < bytesMin)) {
    throw invalid(`no size lies between ${bytesMin} and ${bytesMax} bytes`);
  }
  return bytesMin || bytesMax || undefined;
}

export function isWithin(bytes: number | null, range: SizeRange | undefined): boolean {
  const size = bytes ?? Number.POSITIVE_INFINITY;
  return range === undefined || (size >= range.bytesMin && (range.bytesMax === 0 || size <= range.bytesMax));
}

const TOKEN_PREFIX = 'from:';

/** A token names the next handle, so it stays valid when entries come and go. */
export function pageOf<T extends { readonly handle: string }>(
  all: readonly T[],
  { entriesMax, token }: { readonly entriesMax: number; readonly token: string },
): { readonly items: readonly T[]; readonly token: string } {
  if (entriesMax < 0) throw invalid('max_entries is negative');
  if (token !== '' && !token.startsWith(TOKEN_PREFIX)) {
    throw new VolumeError('ABORTED', 'the token is not from this driver', 'list again from the start');
  }
  const rest = all
    .filter(({ handle }) => handle >= token.slice(TOKEN_PREFIX.length))
    .sort((a, b) => (a.handle < b.handle ? -1 : 1));
  const items = rest.slice(0, entriesMax || undefined);
  const next = rest[items.length];
  return { items, token: next === undefined ? '' : TOKEN_PREFIX + next.handle };
}
