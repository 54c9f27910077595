import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { sessionOf } from '../../../core/namespace/history/snapshots.ts';
import { listRecordedSettings } from '../../../core/namespace/paths/settings.ts';
import { findAttrs, getattr } from '../../../core/namespace/read.ts';
import type { Deed } from '../../../core/rules/audit.ts';
import type {
  HandedSetting,
  HandOver,
  PathSettingsReply,
  PathSettingsRequest,
  QuotaRoom,
} from '../../../gen/ringfs/v1/paths.ts';
import { QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import { AccessError } from '../access/access-error.ts';
import { checkInside } from '../access/key-rights.ts';
import { DeferredHandOvers } from '../leader/sessions/deferred-hand-overs.ts';
import { handOver } from '../paths/hand-over.ts';
import { listMounts } from '../paths/mounts.ts';
import { planReplacement } from '../paths/replacement.ts';
import type { SessionContext } from '../requests/context.ts';

/** Throws AccessError for a client that may only read, and FsError EDQUOT, EINVAL, ESTALE. */
export async function pathSettings(
  ctx: SessionContext,
  { question }: PathSettingsRequest,
): Promise<PathSettingsReply> {
  const { replica, lead, rights } = ctx;
  await replica.readBarrier();
  await lead.quotas.table.ready();
  const { $case, value } = question!;
  const none = { inos: [], settings: [], rooms: [] };
  switch ($case) {
    case 'find':
      return { ...none, inos: (await hasSettings(ctx, value.ino)) ? [value.ino] : [] };
    case 'room':
      return { ...none, rooms: await roomsOver(ctx, value.ino) };
    case 'mounted':
      ctx.session.mounted = value.inos;
      return none;
    case 'plan':
      await finishEarlierRestores(ctx, value.present);
      return { ...none, inos: await planReplacement(ctx, value) };
    case 'handOver':
      if (rights?.readOnly === true) throw new AccessError('EROFS', `client ${rights.name} may only read`);
      if (value.deferred === true) {
        ctx.session.handOvers ??= new DeferredHandOvers();
        ctx.session.handOvers.add(value.top, () => handOverIfPlaced(ctx, value));
        return none;
      }
      ctx.session.handOvers?.delete(value.top);
      return { ...none, settings: await handOverIfPlaced(ctx, value) };
  }
}

/** An earlier restore of the directory may have died with its machine, and still have a stream. */
async function finishEarlierRestores({ lead }: SessionContext, directory: number): Promise<void> {
  for (const { handOvers } of [...lead.sessions.values()]) {
    await handOvers?.run(directory).catch((error: unknown) => {
      // The refused request of another client must not fail this one.
      if (!(error instanceof FsError)) throw error;
    });
  }
}

/** The directories of a deferred request may have left the subtree of its client since. */
async function handOverIfPlaced(ctx: SessionContext, request: HandOver): Promise<HandedSetting[]> {
  const inos = [request.top, request.aside ?? request.top];
  const attrs = await findAttrs(ctx.replica.state, inos);
  const top = attrs.find(({ ino }) => ino === request.top);
  if (top === undefined || top.nlink === 0 || top.parent === request.staging) return [];
  await checkInside(
    ctx,
    attrs.map(({ ino }) => ino),
  );
  await checkAside(ctx, request);
  const login = ctx.rights === undefined ? request.login : undefined;
  if (login === undefined) return await handOver(ctx, request);
  const noteDone = (deed: Deed): void => ctx.noteDone?.({ ...deed, details: { ...deed.details, login } });
  return await handOver({ ...ctx, noteDone }, request);
}

async function hasSettings(ctx: SessionContext, ino: number): Promise<boolean> {
  const { replica, lead } = ctx;
  if (lead.quotas.table.get({ kind: QuotaKind.DIRECTORY, id: ino }) !== undefined) return true;
  const snapshots = (await lead.past.catalog.read()).snapshots.filter(
    (each) => sessionOf(each) === undefined,
  );
  const settings = [
    ...(await listRecordedSettings(replica.state, await ctx.clients.all())),
    ...(await listMounts(ctx)),
  ];
  return [...snapshots, ...settings].some(({ root }) => root === ino);
}

/** Unlike a list of quotas, it waits for no mount. */
async function roomsOver({ lead, rights }: SessionContext, ino: number): Promise<QuotaRoom[]> {
  const quotas = (await lead.quotas.table.over(ino, undefined, rights?.subtree?.ino)).map(
    ({ quota }) => quota,
  );
  const usages = quotas.length === 0 ? [] : await lead.usage.usagesOf(quotas);
  return quotas.map(({ id, bytes }, at) => ({
    ino: id,
    freeBytes: bytes && Math.max(0, bytes - usages[at]!.bytes),
  }));
}

/** No client can replace its own root. So it can neither shed the settings there, nor add any. */
async function checkAside(
  { replica, lead, rights }: SessionContext,
  { top, aside }: HandOver,
): Promise<void> {
  if (aside === undefined) return;
  const isRoot = top === (rights?.subtree?.ino ?? ROOT_INO);
  if (isRoot || (await lead.parents.isInside(await getattr(replica.state, top), aside))) {
    throw new FsError('EINVAL', 'a restore cannot have replaced this directory');
  }
}
