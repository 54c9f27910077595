import type { DiskProbe } from '../../../../src/ports/disk-probe.ts';
import type { BlocksMutation } from '../simulation.ts';

/** Mistakes planted around the watch on a disk, and around the node that follows it. */
export const DISK_MUTATIONS = {
  /** A node ignores the verdict, and stays an owner. */
  'stay-in-ring': { node: { isOut: () => false } },
  /** A node that has left the ring never joins it again. */
  'never-return': { node: { isOut: (told, wasOut) => told || wasOut } },
  /** A node goes on with the files that it had opened before its disk was mounted again. */
  'keep-old-files': { node: { keepsStore: true } },
  /** The watch does not time its probes, so puts pile up before a hung disk. */
  'wait-for-ever': {
    node: { probe: (probe): DiskProbe => ({ ...probe, probe: () => probe.probe(() => {}) }) },
  },
  /** The watch takes a long probe for a hung disk, although other writes end. */
  'busy-is-hung': { node: { probe: (probe): DiskProbe => ({ ...probe, deviceWrites: () => undefined }) } },
  /** A node closes the store of a disk that can still be read. */
  'close-read-only': {
    node: {
      probe: (probe): DiskProbe => ({
        ...probe,
        probe: async (onBegin) => {
          const result = await probe.probe(onBegin);
          return result.outcome === 'fails' ? { ...result, kind: 'reads' } : result;
        },
      }),
    },
  },
  /** A node takes each failed read for a damaged copy, without a look at the disk. */
  'blame-copies': { node: { disk: (disk) => Object.assign(disk, { check: async () => true }) } },
} as const satisfies Readonly<Record<string, BlocksMutation>>;
