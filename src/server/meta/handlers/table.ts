import { inodesRead } from '../../../core/rules/subtree.ts';
import type { MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import { checkInside } from '../access/key-rights.ts';
import { isSquashed } from '../leader/permissions.ts';
import type {
  LeaderContext,
  ReplyBody,
  RequestBody,
  ServerContext,
  SessionContext,
} from '../requests/context.ts';
import { blockNodeReport } from './block-node-report.ts';
import { changeQuota } from './change-quota.ts';
import { changeSnapshots } from './change-snapshots.ts';
import { checkedRequest } from './checked-request.ts';
import { commit } from './commit.ts';
import { returnCredit, wantCredit } from './credit.ts';
import { getAttr } from './get-attr.ts';
import { getChunks } from './get-chunks.ts';
import { getGuard } from './get-guard.ts';
import { getLock, releasesFinished } from './get-lock.ts';
import { getUsage } from './get-usage.ts';
import { getXattr } from './get-xattr.ts';
import { getXattrs, getXattrsInside } from './get-xattrs.ts';
import { goodbye } from './goodbye.ts';
import { holdTree } from './hold-tree.ts';
import { knownBlocks } from './known-blocks.ts';
import { looked, paused, reclaim } from './lending.ts';
import { listQuotas } from './list-quotas.ts';
import { listSnapshots } from './list-snapshots.ts';
import { listUsage } from './list-usage.ts';
import { listXattr } from './list-xattr.ts';
import { lockWait } from './lock-wait.ts';
import { lookup } from './lookup.ts';
import { mirror } from './mirror.ts';
import { noteReads } from './note-reads.ts';
import { pathSettings } from './path-settings.ts';
import { purgeOwn } from './purge-own.ts';
import { readAt } from './read-at.ts';
import { readChanges } from './read-changes.ts';
import { readDir } from './read-dir.ts';
import { readPoint } from './read-point.ts';
import { readVersions } from './read-versions.ts';
import { reconcileBlocks } from './reconcile-blocks.ts';
import { isRead, shownRead } from './shown-read.ts';
import { statFs } from './stat-fs.ts';
import { forms, tiers } from './tiers.ts';
import { topology } from './topology.ts';
import { wantDelegation } from './want-delegation.ts';

type ValueOf<Body extends { readonly $case: string; readonly value: unknown }, C extends string> = Extract<
  Body,
  { readonly $case: C }
>['value'];

/** The context that a handler needs: any member, the leader, or a session at the leader. */
interface Contexts {
  readonly member: ServerContext;
  readonly leader: LeaderContext;
  readonly session: SessionContext;
}

/** The handler of request `C`. Its reply has the same `$case`. */
type Handler<C extends string> = {
  readonly [N in keyof Contexts]: {
    readonly needs: N;
    run(
      ctx: Contexts[N],
      request: ValueOf<NonNullable<MetaRequest['body']>, C>,
    ): Promise<ValueOf<NonNullable<MetaReply['body']>, C>>;
  };
}[keyof Contexts];

/** Requests that ClientStream handles, because they open the session or keep it alive. */
type StreamRequest = 'hello' | 'ping' | 'recallAck' | 'openInodesReply';

type HandledBody = Exclude<RequestBody, { readonly $case: StreamRequest }>;

const HANDLERS: { readonly [C in Exclude<RequestBody['$case'], StreamRequest>]: Handler<C> } = {
  topology: { needs: 'member', run: topology },
  statFs: { needs: 'leader', run: statFs },
  blockNodeReport: { needs: 'leader', run: blockNodeReport },
  reconcileBlocks: { needs: 'leader', run: reconcileBlocks },
  knownBlocks: { needs: 'leader', run: knownBlocks },
  forms: { needs: 'leader', run: forms },
  tiers: { needs: 'leader', run: tiers },
  readPoint: { needs: 'leader', run: readPoint },
  lookup: { needs: 'session', run: lookup },
  getAttr: { needs: 'session', run: getAttr },
  readDir: { needs: 'session', run: readDir },
  getChunks: { needs: 'session', run: getChunks },
  getXattr: { needs: 'session', run: getXattr },
  getXattrs: { needs: 'session', run: getXattrs },
  listXattr: { needs: 'session', run: listXattr },
  commit: { needs: 'session', run: commit },
  getLock: { needs: 'session', run: getLock },
  releasesFinished: { needs: 'session', run: releasesFinished },
  lockWait: { needs: 'session', run: lockWait },
  looked: { needs: 'session', run: looked },
  reclaim: { needs: 'session', run: reclaim },
  paused: { needs: 'session', run: paused },
  wantDelegation: { needs: 'session', run: wantDelegation },
  noteReads: { needs: 'session', run: noteReads },
  readAt: { needs: 'session', run: readAt },
  listSnapshots: { needs: 'session', run: listSnapshots },
  getGuard: { needs: 'session', run: getGuard },
  readVersions: { needs: 'session', run: readVersions },
  holdTree: { needs: 'session', run: holdTree },
  purgeOwn: { needs: 'session', run: purgeOwn },
  pathSettings: { needs: 'session', run: pathSettings },
  readChanges: { needs: 'session', run: readChanges },
  changeSnapshots: { needs: 'session', run: changeSnapshots },
  getUsage: { needs: 'session', run: getUsage },
  listQuotas: { needs: 'session', run: listQuotas },
  listUsage: { needs: 'session', run: listUsage },
  changeQuota: { needs: 'session', run: changeQuota },
  wantCredit: { needs: 'session', run: wantCredit },
  returnCredit: { needs: 'session', run: returnCredit },
  mirror: { needs: 'session', run: mirror },
  goodbye: { needs: 'session', run: goodbye },
};

/** Files that a client only reads ahead must not fail its read. The handlers leave them out. */
function inodesNeeded(body: RequestBody): readonly number[] {
  if (body.$case === 'getXattrs') return [];
  return body.$case === 'getChunks' ? [body.value.ino] : inodesRead(body);
}

/** Runs the handler of a request. `contexts` throws if the client may not make this request. */
export async function handle(
  body: HandledBody,
  contexts: { readonly [N in keyof Contexts]: () => Contexts[N] },
): Promise<ReplyBody> {
  const context: ServerContext = contexts[HANDLERS[body.$case].needs]();
  const inos = context.rights?.subtree === undefined ? [] : inodesNeeded(body);
  if (inos.length > 0) await checkInside(context as LeaderContext, inos);
  const reply = await (isSquashed(context.rights)
    ? checkedRequest(context, body, () => replyTo(context, body))
    : replyTo(context, body));
  // An inode may have left the subtree before its state was read.
  if (inos.length > 0) await checkInside(context as LeaderContext, inos);
  return reply;
}

async function replyTo(context: ServerContext, body: HandledBody): Promise<ReplyBody> {
  if (context.rights?.subtree !== undefined && body.$case === 'getXattrs') {
    return { $case: body.$case, value: await getXattrsInside(context as SessionContext, body.value) };
  }
  // The type of HANDLERS ensures that request, handler and context fit together.
  const untyped = HANDLERS[body.$case].run as (ctx: ServerContext, request: unknown) => Promise<unknown>;
  const answer = (): Promise<unknown> => untyped(context, body.value);
  const value = await (isRead(body) ? shownRead(context as SessionContext, body, answer) : answer());
  return { $case: body.$case, value } as ReplyBody;
}
