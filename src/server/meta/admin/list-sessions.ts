import { count } from '../../../base/counts.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { tableRange } from '../../../core/namespace/keys.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import { chargedDirectory } from '../../../core/namespace/usage/charge.ts';
import type { Principal } from '../../../core/rules/access.ts';
import type { Sessions, SessionsReply, SessionsRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { ClientCounts } from '../../../gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { mayKnow } from '../access/past-rights.ts';
import { silenceOf } from '../leader/sessions/silent-clients.ts';
import type { DirectoryParents } from '../replica/directory-parents.ts';
import { InodePaths } from '../replica/inode-paths.ts';
import type { LeaderContext } from '../requests/context.ts';
import { HOLDING_TABLES, SessionHoldings } from './session-holdings.ts';

/** A deeper path is too long to show. The limit also ends a walk that moves lead in a circle. */
const DEPTH_MAX = 2_048;
/** Paths of busiest directories in one answer, which must fit into a message beside the items. */
const PATH_CHARACTERS_MAX = 100_000;

/** The sessions that `asker` may know of. A refusal is an answer. Throws NotLeaderError. */
export async function listSessions(
  ctx: LeaderContext,
  request: SessionsRequest,
  asker: Principal | undefined,
): Promise<NonNullable<SessionsReply['result']>> {
  const { replica, clients } = ctx;
  await replica.readBarrier();
  await clients.refresh();
  const rights = asker?.role === 'client' ? clients.rightsOf(asker) : undefined;
  if (asker?.role === 'client' && rights === undefined) {
    return { $case: 'refused', value: `the cluster refuses the key of client ${asker.name}` };
  }
  return { $case: 'sessions', value: await sessionsFor(ctx, request, rights) };
}

/** A client must not learn the machines and mount points of others, nor names outside its path. */
async function sessionsFor(
  ctx: LeaderContext,
  request: SessionsRequest,
  rights: ClientRights | undefined,
): Promise<Sessions> {
  const { lead, replica, timers } = ctx;
  const isWanted = (id: number): boolean =>
    rights === undefined || lead.sessions.get(id)?.client === rights.name;
  const holdings = new SessionHoldings(request, isWanted);
  for (const table of HOLDING_TABLES) {
    for await (const [key, value] of replica.state.scan(tableRange(table))) holdings.add(key, value);
  }
  const { sessions, incomplete } = holdings.found;
  const root = rights?.subtree?.ino;
  const paths = new InodePaths(replica.state, root, lead.knownNames);
  // A client can name any inode as a place of its work.
  const pathOf = async (ino: number): Promise<string | undefined> =>
    (await mayKnow({ ...ctx, rights }, ino)) ? await paths.of(ino) : undefined;
  let pathCharacters = 0;
  for (const session of sessions) {
    const places = lead.sessions.get(session.id)?.counts?.load?.busiest?.places ?? [];
    if (places.length === 0 || pathCharacters > PATH_CHARACTERS_MAX) continue;
    const directory = await busiestDirectory(replica.state, lead.parents, places, root);
    if (directory !== undefined) session.busiestDirectory = await pathOf(directory);
    pathCharacters += session.busiestDirectory?.length ?? 0;
  }
  for (const item of sessions.flatMap(({ items }) => items)) item.path = await pathOf(item.ino);
  lead.check();
  const told = sessions.map((session) => {
    const known = lead.sessions.get(session.id);
    if (known === undefined) return session;
    const silentMs = silenceOf(known, timers.nowMs());
    return {
      ...session,
      remote: known.remote,
      key: known.client,
      counts: known.counts && withoutPlaces(known.counts),
      silentMs,
    };
  });
  return { sessions: told, incomplete };
}

/** The samples of thousands of sessions would fill the answer. */
function withoutPlaces(counts: ClientCounts): ClientCounts {
  const { load } = counts;
  return load?.busiest === undefined
    ? counts
    : { ...counts, load: { ...load, busiest: { ...load.busiest, places: [] } } };
}

/**
 * The deepest directory that has more than half of `places` in or below it. So a program that works
 * through a tree is shown at the top of that tree. Places that are gone, or outside `root`, do not
 * count. Undefined if none is left.
 */
async function busiestDirectory(
  state: RowSource,
  parents: Pick<DirectoryParents, 'parentOf'>,
  places: readonly number[],
  root: number = ROOT_INO,
): Promise<number | undefined> {
  const votes = new Map<number, number>();
  const distinct = [...new Set(places)];
  for (const [i, attr] of (await findAttrs(state, distinct)).entries()) {
    const way = [attr === undefined ? 0 : chargedDirectory(attr)];
    for (
      let at = way[0]!;
      at !== root && at !== ROOT_INO && at !== 0 && way.length < DEPTH_MAX;
      way.push(at)
    ) {
      at = await parents.parentOf(at);
    }
    if (way.at(-1) !== root) continue;
    const weight = places.filter((place) => place === distinct[i]).length;
    // From the top, so that the map has each directory after those above it.
    for (const directory of way.reverse()) count(votes, directory, weight);
  }
  const half = (votes.get(root) ?? 0) / 2;
  return [...votes].findLast(([, weight]) => weight > half)?.[0];
}
