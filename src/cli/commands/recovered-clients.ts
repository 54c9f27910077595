/** What a restore or a forced recovery says about `clients`, whose revocation it may have lost. */
export function recoveredClientsLines(clients: string, kept: boolean): readonly string[] {
  const why = 'because a later revocation would be lost.';
  return kept
    ? [`WARNING: ${clients} keep their keys, even if they were revoked since. See: ringfs client list`]
    : [
        `Suspended: ${clients}, ${why}`,
        'Once the cluster runs, revoke those that must stay out, and let the others in again:',
        '  ringfs client revoke NAME',
        '  ringfs client resume NAME... (or --all)',
      ];
}
