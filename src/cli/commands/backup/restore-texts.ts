import type { SavedSettings } from '../../../gen/ringfs/v1/saved_settings.ts';
import { numbered } from '../../../text/output.ts';

/** What `ringfs init --restore` says of the settings. */

export const NEW_KEY = `the old key is not named with --old-key, so the cluster gets a new one. These do not come back:
  the keys and tokens of clients, the links, and the settings of alerts, scheduled backups and the gateway`;

export const NOT_IN_A_BACKUP =
  'A backup has no snapshots, history, open invitations, tiers or mirrors, and nothing of /etc/ringfs.';

export const ON_HOLD = [
  'This may be a drill, so the cluster sends no alerts, and leaves the place of the backups alone.',
  'If it replaces the original, run: ringfs backup take-over',
];

export function settingsText({
  clients,
  quotas,
  retentions,
  schedules,
  links,
  services,
}: SavedSettings): string {
  return [
    numbered(clients.length, 'client'),
    numbered(quotas.length, 'quota'),
    numbered(retentions.length, 'retention'),
    numbered(schedules.length, 'schedule of snapshots', 'schedules of snapshots'),
    numbered(links.length, 'link'),
    ...services.map(({ name }) => `the ${name === 'backups' ? 'scheduled backups' : name}`),
  ].join(', ');
}

/** How the clients come back. `formerAddresses` are those that they know. */
export function clientLines(
  { clients }: SavedSettings,
  hasOldKey: boolean,
  address: string,
  formerAddresses: readonly string[],
): string[] {
  if (clients.length === 0) return [];
  if (!hasOldKey) {
    return [
      'The clients have their rights, but no keys or tokens. Invite each one with: ringfs invite client NAME',
      'Its machine first needs: ringfs leave --force',
    ];
  }
  const [former = 'OLD'] = formerAddresses;
  return [
    'Keys, tokens and links of this cluster key work as at the time of the backup, also those that were revoked since.',
    'Revoke these again; see: ringfs client list, and ringfs link list',
    ...(formerAddresses.includes(address)
      ? []
      : [
          `Clients look for the cluster at ${formerAddresses.join(', ')}. Unless this is a drill, or a server gets`,
          `one of these addresses, run on each client: ringfs readdress ${former}=${address}`,
        ]),
  ];
}
