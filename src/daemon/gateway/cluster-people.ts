import {
  acceptedKeys,
  addCredential,
  type Client,
  change,
  named,
  revokeCredential,
} from '../../admin/clients/credentials.ts';
import { type DeskFlags, deskOf } from '../../admin/clients/desk.ts';
import { homeOf, provideHome } from '../../admin/clients/home.ts';
import { isOfPerson } from '../../admin/clients/person.ts';
import { revokeNames, revokeUid } from '../../admin/clients/revoke.ts';
import { askForLinks, listRights } from '../../admin/cluster-client.ts';
import { FsError, unless } from '../../base/errno.ts';
import { wayOf } from '../../core/login/binding.ts';
import { byName } from '../../core/namespace/client-shelves.ts';
import {
  CREDENTIALS_MAX,
  credentialsOf,
  endingWith,
  generationOf,
} from '../../core/namespace/credentials.ts';
import { isAdministratorName, isPersonName, selfServiceRefusal } from '../../core/rules/on-behalf.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import { Quotas } from '../../library/quotas.ts';
import type { NewPerson, PeopleChores, PeopleQuery, Revocation } from '../../protocols/http/chores.ts';
import { isoTime } from '../../text/local-time.ts';
import type { GatewayDesk } from './gateway-desk.ts';
import { ownerOfNewPerson } from './new-person.ts';

const WARNING = /^warning: /;
/** Each name that shares the directory of a new home gives a warning. */
const WARNINGS_MAX = 10;

/** Where the gateway serves S3, whose secret keys are the tokens. */
export interface S3Place {
  readonly port: number;
  readonly isEncrypted: boolean;
  /** Only the machine of the gateway reaches it. */
  readonly isLocal: boolean;
}

/** The names of the cluster with their keys and tokens, for the web page. */
export class ClusterPeople implements PeopleChores {
  readonly #desk: GatewayDesk;
  readonly #s3: S3Place | undefined;

  constructor(desk: GatewayDesk, s3: S3Place | undefined) {
    this.#desk = desk;
    this.#s3 = s3;
  }

  async list(query: PeopleQuery): Promise<object> {
    this.#desk.requireClusterKey('the people');
    return pageOfPeople(await this.#desk.read(() => this.#desk.names()), query);
  }

  async show(name: string, signal: AbortSignal): Promise<object> {
    this.#desk.requireClusterKey('the people');
    const { rights } = await this.#desk.read((flags) => clientNamed(name, flags));
    const quotas = new Quotas(this.#desk.client.meta);
    const options = { signal, flush: false };
    const [path, uid] = [homeOf(rights), rights.squash?.uid];
    const [ofHome, ofUser] = await Promise.all([
      path === undefined ? undefined : quotas.get({ path }, options).catch(unless('ENOENT', 'ENOTDIR')),
      uid === undefined ? undefined : quotas.get({ uid }, options),
    ]);
    const own = [ofHome && { ...ofHome[0], path }, ofUser && { ...ofUser[0], name }];
    return { ...personJson(rights), quotas: own.filter((each) => each !== undefined) };
  }

  add(login: Login, person: NewPerson): Promise<object> {
    const { name, home: path, quota } = person;
    return this.#desk.changeNames(login, async (flags, told) => {
      const { uid, gid } = await ownerOfNewPerson(person, this.#desk);
      const wanted = { ...(path !== undefined && { path }), ...(quota !== undefined && { quota }) };
      const home = await provideHome(name, { ...flags, ...wanted, owner: `${uid}:${gid}`, onlyNew: true });
      const warnings = told.filter((line) => WARNING.test(line)).map((line) => line.replace(WARNING, ''));
      const more = warnings.length - WARNINGS_MAX;
      if (more > 0) warnings.splice(WARNINGS_MAX, more, `${more} further names share this uid or directory`);
      return {
        name,
        home: home.path,
        owner: { uid, gid },
        quota: home.quota,
        token: home.token.trim(),
        warnings,
      };
    });
  }

  revoke(login: Login, name: string, { isOfPerson: isWhole, dryRun }: Revocation): Promise<object> {
    return this.#desk.changeNames(login, async (flags) => {
      const { rights } = await clientNamed(name, flags);
      const cluster = deskOf(flags).cluster();
      const uid = rights.squash?.uid;
      if (!isWhole || uid === undefined || !isOfPerson(uid)) {
        return { revoked: await revokeNames(cluster, [rights], { dryRun }), invitations: [] };
      }
      const person = { uid, who: name, clients: await listRights(cluster) };
      const { revoked, invitations } = await revokeUid(cluster, person, { dryRun });
      return { revoked, invitations };
    });
  }

  credentials(login: Login | undefined, name: string): Promise<object> {
    this.#desk.requireClusterKey('keys and tokens');
    return this.#desk.read(async (flags) => {
      const cluster = deskOf(flags).cluster();
      const [{ rights, connectedKeys }, { links }, accepted] = await Promise.all([
        clientNamed(name, flags),
        askForLinks(cluster, { login: { name, keyId: '', remote: '' }, ask: undefined }),
        acceptedKeys(flags),
      ]);
      const credentials = credentialsOf(rights).map((each) => ({
        id: each.keyId,
        label: each.label,
        kind: each.isToken === undefined ? null : each.isToken ? 'token' : 'key',
        state: generationOf(each, accepted),
        addedAt: isoTime(each.added?.sec ?? 0),
        madeWith: each.maker ?? null,
        endsWithIt: endingWith(rights, each.keyId)
          .slice(1)
          .map(({ keyId }) => keyId),
        links: links.filter(({ link, isDead }) => link?.keyId === each.keyId && isDead !== true).length,
        isConnected: connectedKeys.includes(each.keyId),
        isThisLogin: login?.name === name && login.keyId === each.keyId,
      }));
      const refusal = login?.name === name ? selfServiceRefusal(rights) : undefined;
      const way = wayOf(rights) ?? null;
      return {
        name,
        credentials,
        max: CREDENTIALS_MAX,
        refusal: refusal ?? null,
        login: way,
        s3: this.#s3 ?? null,
      };
    });
  }

  addToken(login: Login, name: string, label: string): Promise<object> {
    return this.#desk.changeNames(login, async (flags) => {
      const token = await addCredential(await clientNamed(name, flags), { ...flags, token: true, label });
      return { name, token: token.trim() };
    });
  }

  revokeCredential(login: Login, name: string, id: string): Promise<object> {
    return this.#desk.changeNames(login, async (flags) => {
      const ended = endingWith((await clientNamed(name, flags)).rights, id).map(({ label }) => label);
      if (ended.length === 0) throw new FsError('ENOENT', `${name} has this key or token no longer`);
      await revokeCredential(name, id, flags);
      return { name, ended };
    });
  }
}

/** Throws FsError ENOENT, and CliError. */
async function clientNamed(name: string, flags: DeskFlags): Promise<Client> {
  const client = named(await change(flags, undefined, name), name);
  if (client === undefined) throw new FsError('ENOENT', `the cluster has no name ${name}`);
  return client;
}

function kindOfName(rights: ClientRights): string {
  if (isPersonName(rights)) return 'person';
  if (isAdministratorName(rights)) return 'administrator';
  return rights.rootSquash === true ? 'machine' : 'root';
}

/** Without the ids of its keys. */
export const clientJson = (rights: ClientRights): object => ({
  name: rights.name,
  readOnly: rights.readOnly,
  path: rights.subtree?.path ?? '/',
  owner: rights.squash ?? null,
  ...(rights.rootSquash === true && { rootSquash: true }),
  suspended: rights.suspended === true,
  ...(rights.directory && { login: wayOf(rights) ?? null, barred: rights.directory.barred ?? null }),
  labels: credentialsOf(rights).map(({ label }) => label),
});

const personJson = (rights: ClientRights): object => ({
  ...clientJson(rights),
  kind: kindOfName(rights),
  home: rights.home ?? null,
});

/** By name. */
export function pageOfPeople(all: readonly ClientRights[], { search, after, limit }: PeopleQuery) {
  const text = search.trim().toLowerCase();
  const found = all.filter(
    ({ name, squash }) => name.toLowerCase().includes(text) || `${squash?.uid ?? ''}` === text,
  );
  const later = found.filter(({ name }) => name > after).sort(byName);
  const page = later.slice(0, limit);
  return {
    people: page.map(personJson),
    count: found.length,
    next: later.length > limit ? page.at(-1)!.name : null,
  };
}
