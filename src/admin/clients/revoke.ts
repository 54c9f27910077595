import { credentialsOf } from '../../core/namespace/credentials.ts';
import { stateOf } from '../../core/namespace/invitations.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { askForClients, askForLinks, type ClusterClient, listRights } from '../cluster-client.ts';
import { askForInvitations } from '../invitations/invite.ts';
import { actsAs } from './person.ts';

/** Ends the access of a name or a person. It changes no file. Each function throws CliError. */

export interface Ended {
  readonly name: string;
  /** The labels of its keys and tokens. */
  readonly credentials: readonly string[];
  readonly links: number;
  /** Only for a person from a directory, whose next login makes the name again. */
  readonly mayReturn?: true;
  /** Why her directory keeps her out at present. */
  readonly barred?: string;
}

export const returnNotice = (name: string, barred: string | undefined): string =>
  barred !== undefined
    ? `${name} was barred: ${barred}; a login makes the name again only if the directory admits the account`
    : `${name} can still log in with the account in the directory; disable it there, or take it out of the allowed group`;

async function endsOf(cluster: ClusterClient, hers: readonly ClientRights[]): Promise<Ended[]> {
  const { links } = await askForLinks(cluster, { ask: undefined });
  return hers.map((rights) => ({
    name: rights.name,
    credentials: credentialsOf(rights).map(({ label }) => label),
    links: links.filter(({ link }) => link?.maker === rights.name).length,
    ...(rights.directory && { mayReturn: true }),
    ...(rights.directory?.barred !== undefined && { barred: rights.directory.barred }),
  }));
}

/** The ids of the open invitations that would give a machine her rights. */
async function invitationsOf(cluster: ClusterClient, uid: number): Promise<string[]> {
  const { invitations, nowMs } = await askForInvitations(cluster);
  return invitations
    .filter((each) => stateOf(each, nowMs / 1000) === 'open' && actsAs(each.client, uid))
    .map(({ id }) => id);
}

interface Trial {
  /** Only says what would end. */
  readonly dryRun?: boolean | undefined;
}

export async function revokeNames(
  cluster: ClusterClient,
  names: readonly ClientRights[],
  { dryRun }: Trial,
): Promise<Ended[]> {
  const ended = await endsOf(cluster, names);
  for (const { name } of dryRun === true ? [] : names) {
    await askForClients(cluster, { $case: 'revoke', value: name }, name);
  }
  return ended;
}

interface Person {
  readonly uid: number;
  /** The word that has named her. */
  readonly who: string;
  /** All names of the cluster. */
  readonly clients: readonly ClientRights[];
}

/** Ends each name and each open invitation that acts as her uid. */
export async function revokeUid(cluster: ClusterClient, { uid, who, clients: known }: Person, trial: Trial) {
  const invitations = await invitationsOf(cluster, uid);
  let clients = known;
  if (trial.dryRun !== true && invitations.length > 0) {
    for (const value of invitations) await askForInvitations(cluster, { $case: 'revoke', value });
    // A machine may have used one meanwhile.
    clients = await listRights(cluster);
  }
  // `who` ends last, so that a repeated command finds her other names through it.
  const hers = clients
    .filter((each) => actsAs(each, uid))
    .sort((a, b) => Number(a.name === who) - Number(b.name === who));
  const others = clients.filter((each) => !actsAs(each, uid));
  return { hers, others, invitations, revoked: await revokeNames(cluster, hers, trial) };
}
