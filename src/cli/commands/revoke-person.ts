import { posix } from 'node:path';
import { type OwnedFiles, ownedFiles, type Place } from '../../admin/clients/owned-files.ts';
import { actsAs, isAnotherPerson, suspectsOf, uidOfPerson } from '../../admin/clients/person.ts';
import { returnNotice, revokeUid } from '../../admin/clients/revoke.ts';
import { listRights } from '../../admin/cluster-client.ts';
import { clientOf } from '../../admin/discovery/find-servers.ts';
import { withFiles } from '../../admin/file-session.ts';
import { accountOf } from '../../admin/owners.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { shellWord } from '../../setup/file-texts.ts';
import { CliError } from '../../text/cli-error.ts';
import { typesYes } from '../../text/confirm.ts';
import { didOrWould, formatBytes, numbered, report } from '../../text/output.ts';
import { hasTerminal, printable, warn } from '../../text/terminal-text.ts';
import type { RevokeFlags } from '../definitions/access.ts';

/** `ringfs client revoke NAME --person`. It changes no file. */

/** The JSON has all. */
const PLACES_SHOWN_MAX = 10;

/** A shared uid could take the names of others along. Throws CliError. */
async function confirm(who: string, uid: number, hers: readonly ClientRights[], flags: RevokeFlags) {
  const isAsked = hers.some(({ name }) => name !== who) && hasTerminal();
  if (!isAsked || flags.dryRun === true || flags.yes === true || flags.json === true) return;
  const names = hers.map(({ name }) => name).join(', ');
  if (await typesYes(`This revokes all names of the uid ${uid}: ${names}.`)) return;
  throw new CliError('nothing has changed');
}

const amountOf = ({ bytes, files }: Omit<Place, 'path'>): string =>
  `${formatBytes(bytes)} in ${numbered(files, 'file or directory', 'files and directories')}`;

function fileLines(uid: number, owned: OwnedFiles): string[] {
  const { homes, elsewhere, isComplete, hasQuota } = owned;
  const quota = hasQuota ? [`To end her quota: ringfs quota remove --user ${uid}`] : [];
  if (owned.files === 0) return [`The uid ${uid} owns no files.`, ...quota];
  const more = elsewhere.length - PLACES_SHOWN_MAX;
  return [
    `Her files stay: ${amountOf(owned)}. Give the uid ${uid} to no other person while they do.`,
    ...homes.map((home) => `  ${home.path}, her home, has ${amountOf(home)}`),
    ...elsewhere.slice(0, PLACES_SHOWN_MAX).map((place) => `  ${place.path} has ${amountOf(place)} of hers`),
    ...(more > 0 ? [`  ${numbered(more, 'further directory has', 'further directories have')} some`] : []),
    ...(isComplete ? [] : ['  the tree is large, so only a part of it was searched']),
    `To list them: ringfs find // --user ${uid}`,
    ...homes.flatMap(({ path }) => {
      // Two slashes mean the tree, also on a machine that has a mount on this path.
      const home = shellWord(`/${path}`);
      return [
        `To archive her home: ringfs backup create PLACE --path ${home}`,
        `To hand it over: ringfs chown -R USER ${home}`,
        `To delete it: ringfs rm -r ${home}`,
      ];
    }),
    ...quota,
  ];
}

/** Access must end also while the files cannot be counted. */
function filesOf(uid: number, candidates: readonly string[], flags: RevokeFlags): Promise<OwnedFiles | null> {
  return withFiles(flags, (session) => ownedFiles(session, uid, candidates)).catch((error: Error) => {
    warn(`her files could not be counted: ${error.message}\n  see: ringfs find // --user ${uid}`);
    return null;
  });
}

/** `who` is one of her names, her account or her uid. Throws CliError. */
export async function revokePerson(who: string, flags: RevokeFlags): Promise<void> {
  const cluster = clientOf(flags);
  const clients = await listRights(cluster);
  const uid = uidOfPerson(who, clients, (account) => accountOf(account)?.uid);
  await confirm(
    who,
    uid,
    clients.filter((each) => actsAs(each, uid)),
    flags,
  );
  const { hers, others, revoked, invitations } = await revokeUid(cluster, { uid, who, clients }, flags);
  const names = [who, ...hers.map(({ name }) => name)];
  const candidates = [...hers.flatMap(({ home, subtree }) => home ?? subtree?.path ?? []), `/home/${who}`];
  const files = await filesOf(
    uid,
    candidates.map((path) => posix.resolve('/', path)).filter((path) => path !== '/'),
    flags,
  );
  const unsure = others.filter((other) => !isAnotherPerson(other, hers));
  const suspects = suspectsOf(names, files?.homes.map(({ path }) => path) ?? [], unsure);
  const verb = didOrWould(flags, 'revoked', 'revoke');
  const lines = [
    ...revoked.map(
      ({ name, credentials, links }) =>
        `${verb} ${name}, with ${numbered(credentials.length, 'key or token', 'keys and tokens')} and ${numbered(links, 'link')}`,
    ),
    ...invitations.map((id) => `${verb} the invitation ${id}`),
    ...(revoked.length === 0 ? [`no name acts as the uid ${uid}`] : []),
    ...(suspects.length === 0 ? [] : [`These names stay, and may be hers too: ${suspects.join(', ')}`]),
    ...revoked.flatMap(({ name, mayReturn, barred }) => (mayReturn ? returnNotice(name, barred) : [])),
    'A login on a machine with a mount still opens her files, so lock her account too.',
    ...(files === null ? [] : fileLines(uid, files)),
  ];
  report(flags, { uid, revoked, invitations, suspects, files }, lines.map(printable));
}
