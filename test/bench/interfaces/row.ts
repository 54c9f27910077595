/** What a row of the table of interfaces is, and what it may use. */
import type { Unit } from '../compare/results.ts';
import type { FileSet, Shape } from './file-sets.ts';

/**
 * How a RingFS is set up. `second` is a further cluster like `main`, which has never seen the
 * content of `main`. `mirrored` has a standby, and `code` and `bucket` have a tier.
 */
export type Layout = 'main' | 'second' | 'encrypted' | 'code' | 'bucket' | 'mirrored';

/** What runs beside the servers of a RingFS, if a chosen row uses it. */
export type Part = 'gateway' | 'mounts' | 'synchronous mount';

/**
 * `default` is the `main` RingFS of this checkout, which then works without the feature of the row.
 */
export type PeerKey =
  | 'default'
  | 'disk'
  | 'seaweedfs'
  | 'rclone'
  | 'rsync'
  | 'etcd'
  | 'redis'
  | 'restic'
  | 'moosefs'
  | 'cephfs';

/** The ways into a running system. A row finds those of the systems that it names. */
export interface Access {
  /** The words before the arguments of a command of RingFS, with the servers and the key. */
  readonly cli?: readonly string[];
  readonly standby?: Access;
  /** The path of `ringfs`. */
  readonly command?: string;
  readonly servers?: string;
  readonly keyFile?: string;
  /** The URLs of the servers' metrics. Only RingFS has them. */
  readonly metrics?: readonly string[];
  /** The mounts are separate ones of one tree. A peer's `synchronous` is its `writer`. */
  readonly mounts?: { readonly writer: string; readonly reader: string; readonly synchronous: string };
  readonly s3?: string;
  readonly dav?: string;
  /** The URL below which PUT and GET reach files. */
  readonly files?: string;
  /** The origin of the web page. */
  readonly page?: string;
  readonly token?: string;
  readonly redis?: string;
  readonly etcd?: readonly string[];
  readonly rsync?: string;
}

/** One row on one system at one size. */
export interface Turn {
  readonly kind: 'ringfs' | PeerKey;
  readonly system: Access;
  /** In the unit of the row. */
  readonly amount: number;
  /** A local folder that all rows of this system share, in all layouts. */
  readonly folder: string;
  /** The words that make a long-running program count as a gateway of this system. */
  readonly asGateway: readonly string[];
  /**
   * `amount` files of 4 KiB in one directory (`flat`) or in several (`tree`), or one file of
   * `amount` MiB. Rows that give the same label get the same set, if their amounts are equal.
   */
  set(shape: Shape, label: string): FileSet;
  /** The local folder that has the set. No row may change it. */
  source(set: FileSet): string;
  /** Measures the work. A row calls this once, and checks the content afterwards. */
  timed<T>(work: () => T | Promise<T>): Promise<T>;
}

export interface Row {
  readonly name: string;
  readonly unit: Unit;
  /**
   * The large amount, as a share of `--mib` if the unit is MiB, and else of `--files`. The default
   * is 1.
   */
  readonly share?: number;
  readonly peers: readonly PeerKey[];
  /** The default is `main`. */
  readonly layout?: Layout;
  readonly uses?: readonly Part[];
  /** Earlier rows whose files this one uses. */
  readonly needs?: readonly string[];
  /** A later row that reads and checks what this one writes. */
  readonly checkedBy?: string;
  /** The row runs only once, at the large size, and must be the first on its layout. */
  readonly isCold?: boolean;
  run(turn: Turn): Promise<void>;
}

export const unitOf = (shape: Shape): Unit => (shape === 'file' ? 'MiB' : 'files');

/** The only credentials of the lab, whose namespaces have no route to any other network. */
export const [ACCESS_KEY, SECRET] = ['bench', 'only-for-the-benchmark-in-its-namespaces'];
