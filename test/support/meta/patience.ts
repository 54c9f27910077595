/**
 * MOUNT_PATIENCE_MS of the leaders in virtual time. It is short, so that a run of a minute has
 * revocations. The simulation `outages` has the real one.
 */
export const SHORT_PATIENCE_MS = 10_000;
