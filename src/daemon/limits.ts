import { GATEWAY_STOP_TIMEOUT_MS, KIB, MIB } from '../base/limits.ts';

// Scrubbing ---------------------------------------------------------------------------------------
/** At this rate, 1 TiB takes half a year. A lower one would not be useful. */
export const RATE_BYTES_PER_SECOND_MIN = 64 * KIB;

// Gateway -----------------------------------------------------------------------------------------
/** Concurrent uploads. They share one buffer, so more would only be slower. */
export const GATEWAY_UPLOADS_MAX = 32;
/** Concurrent downloads. Each holds up to two pieces and the blocks that are read ahead. */
const GATEWAY_DOWNLOADS_MAX = 128;
/** Those pieces lie outside the shares of the memory budget, so a small one allows fewer. */
export const downloadsFor = (budgetBytes: number): number =>
  Math.min(GATEWAY_DOWNLOADS_MAX, Math.ceil(budgetBytes / (8 * MIB)));
/** Timeout of the gateway's health probe. It is shorter than the caller's own. */
export const GATEWAY_HEALTH_TIMEOUT_MS = 3_000;
/** Pause of a gateway between two attempts to reach its cluster. */
export const GATEWAY_RECONNECT_MS = 1_000;
/** A gateway refuses the token of a revoked client after this time. */
export const TOKEN_CLIENTS_AGE_MS = 2_000;
/** While no leader answers, tokens stay valid for this long. An election takes seconds. */
export const TOKEN_CLIENTS_AGE_MS_MAX = 30_000;
/** Refused logins make a gateway ask the leader at most this often. */
export const TOKEN_CLIENTS_PAUSE_MS = 250;
export const TOKEN_CLIENTS_TIMEOUT_MS = 3_000;
/** A token has the changed groups of its account after this time. A look-up runs two programs. */
export const ACCOUNT_AGE_MS = 5_000;
/** Interval at which a server or a gateway compares the stored groups with its user database. */
export const GROUPS_INTERVAL_MS = 10_000;
/** People that one round asks the user database for. They are arguments of one getent(1). */
export const GROUPS_PEOPLE_PER_ROUND_MAX = 1_000;
/** The gateway of a server gets this time to end its requests, and to close its session. */
export const GATEWAY_CHILD_STOP_MS = GATEWAY_STOP_TIMEOUT_MS + 4_000;
/** Interval of looks at the certificate files. */
export const HTTP_CERTIFICATE_CHECK_MS = 5_000;

// Alerts ------------------------------------------------------------------------------------------
/** A restart of a server takes less, and needs no message. */
export const ALERT_DELAY_SECONDS_DEFAULT = 60;
/** The leader asks all servers for their status this often, and more often with a short delay. */
export const ALERT_ROUND_MS_MAX = 15_000;
export const ALERT_LOOKS_PER_DELAY = 4;
/** For each step of a mail server, and for a whole request of a webhook. */
export const ALERT_SEND_TIMEOUT_MS = 15_000;
/** Pause after a message that has failed, and after a heartbeat. */
export const ALERT_SEND_INTERVAL_MS = 60_000;

/** The leader looks at the schedules of the backups, and asks about each run, this often. */
export const BACKUP_LOOK_MS = 2_000;
export const BACKUP_ASK_TIMEOUT_MS = 5_000;
/** After so long without an answer, another server gets the backup. A restart takes less. */
export const BACKUP_SILENCE_MS_MAX = 30_000;
/** A server stops a backup about which no leader has asked for so long. */
export const BACKUP_UNASKED_MS_MAX = 120_000;
export const BACKUP_CHECK_MS_MAX = 120_000;
/** A stopped backup writes the index of what it has sent. systemd waits 60 s for the server. */
export const BACKUP_STOP_GRACE_MS = 30_000;
