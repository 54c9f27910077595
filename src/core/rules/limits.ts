// Commits -----------------------------------------------------------------------------------------
/** Extents in a commit: twice what a client's write-back sends. Each may change a row. */
export const EXTENTS_PER_COMMIT_MAX = 8192;
/** Preconditions of a commit. Each reads a row. Clients send two. */
export const PRECONDITIONS_PER_COMMIT_MAX = 1024;
/**
 * Operations of one kind that may touch many rows, or a long row. Clients send one per commit.
 * While a commit is applied, all other work waits on every metadata server.
 */
export const COSTLY_OPS_PER_COMMIT_MAX = 4;
/** Number of a commit in its session: enough for eight years at a million commits a second. */
export const SEQUENCE_MAX = 2 ** 48;

// Sessions and leases -----------------------------------------------------------------------------
/** `client` of a Hello: host, pid and mount point, for people. */
export const CLIENT_NAME_BYTES_MAX = 1024;
/** `cluster_id` of a Hello: a UUID, or a name that the operator has chosen. */
export const CLUSTER_ID_LENGTH_MAX = 256;

// Garbage collection ------------------------------------------------------------------------------
/** Length of the name of a failure domain. */
export const DOMAIN_LENGTH_MAX = 128;

// Raft --------------------------------------------------------------------------------------------
/** Messages in one envelope. A leader sends far fewer to one follower at a time. */
export const RAFT_MESSAGES_PER_ENVELOPE_MAX = 4096;
/** Members in a configuration of the metadata cluster. */
export const RAFT_MEMBERS_MAX = 1024;
/** The URI in the certificate of a client: its role, its name and the id of its key. */
export const PRINCIPAL_LENGTH_MAX = 128;
/** As PATH_MAX of Linux. */
export const PATH_LENGTH_MAX = 4096;
