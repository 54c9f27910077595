import { DAY } from '../../base/duration.ts';
import type { ChangeLinks, ClientRights, SharedLink } from '../../gen/ringfs/v1/namespace.ts';
import { clientsAmong } from './client-shelves.ts';
import { credentialsOf, type Generation, generationOf, holds } from './credentials.ts';
import { CLUSTER_KEY, LINKS_KEY } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { done, refused } from './outcome.ts';
import { CLUSTER, LINKS } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

/** The records of all links, in one row. docs/reference/links.md has the rules. */

export const LINKS_PER_MAKER_MAX = 100;
export const LINK_PATH_BYTES_MAX = 1_024;
/** Each change writes the whole row. This is room for about 7,000 links with short paths. */
const ROW_BYTES_MAX = 1024 * 1024;
export const LINK_LIFE_SEC_MAX: number = 365 * DAY;
export const LINK_ID = /^[0-9a-f]{16}$/;

/** The maker of each link that has not expired, and whose token is in force. */
export function openLinks(
  links: readonly SharedLink[],
  clients: readonly ClientRights[],
  nowSec: number,
): { readonly link: SharedLink; readonly maker: ClientRights }[] {
  const byName = new Map(clients.map((client) => [client.name, client]));
  return links.flatMap((link) => {
    const maker = byName.get(link.maker);
    const isInForce = maker !== undefined && maker.suspended !== true && holds(maker, link.keyId);
    return isInForce && nowSec < link.expiresSec ? [{ link, maker }] : [];
  });
}

const isFromSession = ({ keyId }: SharedLink, maker: ClientRights): boolean =>
  keyId === maker.directory?.pageKeyId;

/**
 * A link ends with the cluster key of its token. One from a session ends with the key of its
 * address.
 */
export function generationOfLink(
  link: SharedLink,
  maker: ClientRights,
  accepted: readonly string[],
): Generation {
  return generationOf(credentialsOf(maker).find(({ keyId }) => keyId === link.keyId) ?? link, accepted);
}

/** Adding or revoking a link again changes nothing. */
export function changeLinks(rows: Rows, index: number, { nowSec, revoke, add }: ChangeLinks): ApplyOutcome {
  const revoked = new Set(revoke);
  const stored = rows.read(LINKS_KEY, LINKS)?.links ?? [];
  const { clients } = clientsAmong(
    rows,
    [...stored, ...(add ? [add] : [])].map(({ maker }) => maker),
  );
  const links = openLinks(stored, clients, nowSec)
    .map(({ link }) => link)
    .filter(({ id }) => !revoked.has(id));
  if (add !== undefined && !links.some(({ id }) => id === add.id)) {
    const { id, path, expiresSec } = add;
    if (!LINK_ID.test(id) || path.length > LINK_PATH_BYTES_MAX || expiresSec > nowSec + LINK_LIFE_SEC_MAX) {
      return refused(index, 'EINVAL', 'invalid link');
    }
    const maker = openLinks([add], clients, nowSec)[0]?.maker;
    if (maker === undefined || maker.readOnly) return refused(index, 'EACCES', 'this token may make no link');
    if (links.filter((link) => link.maker === maker.name).length >= LINKS_PER_MAKER_MAX) {
      return refused(index, 'ENOSPC', `${maker.name} has ${LINKS_PER_MAKER_MAX} links; revoke one first`);
    }
    const mayFollow = levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.followingLinks;
    const issuer = isFromSession(add, maker) ? add.issuer : undefined;
    links.push({ ...add, follows: mayFollow ? add.follows : undefined, issuer });
    if (LINKS.encode({ links }).length > ROW_BYTES_MAX) {
      return refused(
        index,
        'ENOSPC',
        `the links of a cluster fill their limit of ${ROW_BYTES_MAX} bytes; revoke some first`,
      );
    }
  }
  // Through bytes, because the path is a view that would keep the memory of the whole command.
  rows.put(LINKS_KEY, LINKS.encode({ links }));
  return done(index);
}

export function revokeLinksOf(rows: Rows, name: string): void {
  const links = rows.read(LINKS_KEY, LINKS)?.links;
  if (links !== undefined) {
    rows.write(LINKS_KEY, LINKS, { links: links.filter(({ maker }) => maker !== name) });
  }
}

/** After a recovery. The lost history may have revoked any link. */
export function revokeLinks(rows: Rows): void {
  if (rows.read(LINKS_KEY, LINKS) !== undefined) rows.write(LINKS_KEY, LINKS, { links: [] });
}

export async function readLinks(source: RowSource): Promise<readonly SharedLink[]> {
  const bytes = await source.get(LINKS_KEY);
  return bytes === undefined ? [] : LINKS.decode(bytes).links;
}
