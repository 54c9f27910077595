export const DEFAULTS = {
  /** Machines with a local folder each. */
  machines: 3,
  /** Changes and runs of the sync, in random order. */
  events: 30,
  /** Share of the runs that end with a crash at a random point. */
  crashes: 0.3,
  /** Probability of a change by a user before each step of a run. */
  meanwhile: 0.05,
  /** Share of the changes that put a link in the place of a directory of the cluster. */
  links: 0.05,
  /** Probability at each event that the cluster is dumped, or restored from its last dump. */
  restores: 0.08,
  /** The same for a change of ignore patterns, or of files that they hide. */
  patterns: 0.15,
  /** The same for unmounting or mounting the inner disk of the first machine. */
  disks: 0.08,
  /** The same for a file or directory that begins or ceases to fail. */
  errors: 0.1,
  /** Share of the seeds with history. Their syncs keep listings, and read the journal. */
  journal: 0.6,
  /** Share of those syncs that begin at a stored bookmark. The others are watches. */
  bookmarks: 0.6,
  /** Probability at each event that all cursors expire, or that history is off for a while. */
  expiries: 0.06,
};

export type SyncSimOptions = Readonly<typeof DEFAULTS>;
