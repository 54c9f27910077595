import { FsError } from '../../../base/errno.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { readClientsAmong } from '../../../core/namespace/client-shelves.ts';
import {
  generationOfLink,
  LINKS_PER_MAKER_MAX,
  openLinks,
  readLinks,
} from '../../../core/namespace/links.ts';
import { withPresentPaths } from '../../../core/namespace/paths/places.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { LinkState, Links, LinksRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { Timers } from '../../../ports/clock.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import { clusterTime } from '../requests/context.ts';

interface ManageLinksComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  /** The fingerprints of the cluster keys. */
  readonly accepted: readonly string[];
}

/**
 * Makes a change if the request has one, and lists the open links. Throws FsError for a refusal,
 * and what `Replica.propose` throws.
 */
export async function manageLinks(
  { replica, timers, accepted }: ManageLinksComponents,
  { login, ask }: LinksRequest,
): Promise<Links> {
  await replica.readBarrier();
  const now = clusterTime(timers);
  const nowSec = now.sec;
  const list = (id?: string): Promise<Found> =>
    find(replica.state, nowSec, accepted, { id, maker: login?.name });
  if (ask?.$case === 'add') {
    if (login === undefined) throw new FsError('EINVAL', 'a link needs a maker');
    const { lifeSec, ...target } = ask.value;
    const { name: maker, keyId } = login;
    const add = { ...target, maker, keyId, createdSec: nowSec, expiresSec: nowSec + lifeSec };
    // A lost or dead link stays for its maker to see, until she needs its room.
    const { links, lost } = await list();
    const isFull = links.length + lost.length >= LINKS_PER_MAKER_MAX;
    const revoke = isFull ? idsOf([...links.filter(({ isDead }) => isDead), ...lost]).slice(0, 1) : [];
    await proposeOrFail(replica, { $case: 'changeLinks', value: { nowSec, revoke, add } });
  } else if (ask?.$case === 'revoke') {
    const { links, lost } = await list(ask.value);
    if (links.length + lost.length === 0) throw new FsError('ENOENT', 'there is no such link');
    await proposeOrFail(replica, { $case: 'changeLinks', value: { nowSec, revoke: [ask.value] } });
  }
  const only = ask?.$case === 'add' ? ask.value.id : ask?.value;
  const { links, lost } = await list(only);
  const isShown = ({ isDead }: LinkState): boolean => ask?.$case !== 'find' || isDead !== true;
  return { links: links.filter(isShown), lost: lost.filter(isShown), nowMs: msOfInstant(now) };
}

type Found = Pick<Links, 'links' | 'lost'>;

const idsOf = (states: readonly LinkState[]): string[] => states.flatMap(({ link }) => link?.id ?? []);

async function find(
  state: RowSource,
  nowSec: number,
  accepted: readonly string[],
  wanted: { readonly id: string | undefined; readonly maker: string | undefined },
): Promise<Found> {
  const fitting = (await readLinks(state)).filter(
    ({ id, maker }) => id === (wanted.id ?? id) && maker === (wanted.maker ?? maker),
  );
  const { clients } = await readClientsAmong(
    state,
    fitting.map(({ maker }) => maker),
  );
  const open = openLinks(fitting, clients, nowSec);
  const attrs = await findAttrs(state, [...new Set(open.map(({ link }) => link.ino))]);
  const living = new Set(attrs.filter(({ nlink }) => nlink > 0).map(({ ino }) => ino));
  const places = [...new Set(open.flatMap(({ maker }) => maker.subtree ?? []))];
  const placed = await withPresentPaths(
    state,
    places.map(({ ino, path }) => ({ root: ino, path })),
  );
  const subtrees = new Map(placed.map(({ root: ino, path }) => [ino, { ino, path }]));
  const states = open.map(({ link, maker }) => {
    const generation = generationOfLink(link, maker, accepted);
    return {
      link,
      subtree: maker.subtree && (subtrees.get(maker.subtree.ino) ?? maker.subtree),
      isDead: generation === 'dead' || undefined,
      isOld: generation === 'old' || undefined,
    };
  });
  return {
    links: states.filter(({ link }) => living.has(link.ino)),
    lost: states.filter(({ link }) => !living.has(link.ino)),
  };
}
