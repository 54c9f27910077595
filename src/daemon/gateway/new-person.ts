import { isOfPerson } from '../../admin/clients/person.ts';
import type { ClientRights, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { accountsOf, isOrdinaryUid, ownerNames } from '../../io/os/owner-names.ts';
import { Quotas } from '../../library/quotas.ts';
import type { NewPerson } from '../../protocols/http/chores.ts';
import { GatewayError } from '../../protocols/http/errors.ts';
import { numbered } from '../../text/output.ts';
import type { GatewayDesk } from './gateway-desk.ts';

/** Chooses the uid of a new person. A wrong one would give her the files of somebody else. */

/** Above the uids that useradd(8) and systemd give out. */
const SUGGESTED_UID_MIN = 70_001;
const SUGGESTION_TRIES_MAX = 20;

/** Throws BAD_REQUEST, CONFLICT, and PRECONDITION_FAILED for what `force` accepts. */
export async function ownerOfNewPerson(person: NewPerson, desk: GatewayDesk): Promise<Owner> {
  const { name, force = false } = person;
  const names = await desk.names();
  if (names.some((each) => each.name === name)) {
    throw new GatewayError('CONFLICT', `the name ${name} exists already`);
  }
  const account = (await accountsOf([name])).get(name);
  const uid = person.uid ?? (account !== undefined && isOrdinaryUid(account.uid) ? account.uid : undefined);
  if (uid === undefined) {
    const free = await freeUid(names, desk);
    const problem = account === undefined ? `has no account ${name}` : `has ${name} only as a system account`;
    const example = free === undefined ? '' : `, or a new one such as ${free}`;
    throw new GatewayError(
      'BAD_REQUEST',
      `the server ${problem}, so enter the user number that she has on Linux${example}`,
    );
  }
  if (!isOfPerson(uid)) {
    throw new GatewayError('BAD_REQUEST', `the user number ${uid} belongs to no single person`);
  }
  const isHers = account?.uid === uid;
  // `provideHome` refuses the uid of another name, also with `force`.
  const isDecided = force || isHers || names.some(({ squash }) => squash?.uid === uid);
  const doubt = isDecided ? undefined : await otherUseOf(uid, desk);
  if (doubt !== undefined) {
    throw new GatewayError('PRECONDITION_FAILED', `${doubt}, and ${name} would get all its files`);
  }
  return { uid, gid: person.gid ?? (isHers ? account.groups[0] : uid) };
}

/** Undefined if nothing shows that the uid is in use. */
async function otherUseOf(uid: number, desk: GatewayDesk): Promise<string | undefined> {
  const account = (await ownerNames('user', [uid])).get(uid);
  if (account !== undefined) return `the user number ${uid} is that of the account ${account}`;
  const [{ usedFiles }] = await new Quotas(desk.client.meta).get({ uid });
  if (usedFiles === 0) return undefined;
  return `the user number ${uid} owns ${numbered(usedFiles, 'file or folder', 'files and folders')} already`;
}

async function freeUid(names: readonly ClientRights[], desk: GatewayDesk): Promise<number | undefined> {
  const taken = new Set(names.map(({ squash }) => squash?.uid));
  for (let uid = SUGGESTED_UID_MIN, tries = 0; tries < SUGGESTION_TRIES_MAX; uid++) {
    if (taken.has(uid)) continue;
    if ((await otherUseOf(uid, desk)) === undefined) return uid;
    tries++;
  }
  return undefined;
}
