import { FsError } from '../../../base/errno.ts';
import { isDirectory } from '../../../base/posix.ts';
import { View } from '../../../core/namespace/history/view.ts';
import {
  directoriesAlong,
  type Names,
  namesBelow,
  namesOfPath,
  pathOfNames,
} from '../../../core/namespace/paths/names.ts';
import { lastVersionOf, Places } from '../../../core/namespace/paths/places.ts';
import { listSettings, SETTING_NAMES, type Setting } from '../../../core/namespace/paths/settings.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { END } from '../../../core/namespace/versions/path-spans.ts';
import { type MoveSetting, SettingKind } from '../../../gen/ringfs/v1/namespace.ts';
import type { HandedSetting, HandOver } from '../../../gen/ringfs/v1/paths.ts';
import { onlyInside } from '../access/key-rights.ts';
import { InodePaths } from '../replica/inode-paths.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { SessionContext } from '../requests/context.ts';
import { recallForQuota } from '../usage/recall.ts';
import { listMounts } from './mounts.ts';

/** Settings in a reply. With their paths, they fit into one message. */
const REPORTED_MAX = 200;
/** Rows that one NoteRestored writes. */
const NOTED_MAX = 1_024;

/** A setting whose directory has lost a path of the restored tree. */
interface Displaced extends Setting {
  /** From the top of the restored tree. */
  readonly names: Names;
  /** The end of the last version of its directory. END if that was only put aside. */
  readonly died: number;
}

/**
 * Gives the settings of replaced and removed directories to their heirs: the restored directories
 * with the same paths. Throws what Replica.propose throws. See docs/internals/past.md.
 */
export async function handOver(ctx: SessionContext, request: HandOver): Promise<HandedSetting[]> {
  const { replica, rights } = ctx;
  const made = await noteMade(ctx, request);
  const handed: HandedSetting[] = [];
  for (const setting of await findDisplaced(ctx, request)) {
    const { kind, name, root: from, path, names } = setting;
    const along = await directoriesAlong(replica.state, request.top, names);
    // A directory that stays removed needs no setting.
    if (along === undefined && setting.died !== END) continue;
    const shown = { kind, name: rights === undefined ? name : '', path: pathOfNames(names) };
    try {
      if (along === undefined) throw new FsError('ENOENT', 'the copy lacks this directory');
      if (kind === SettingKind.MOUNT) throw new FsError('ESTALE', 'unmount it, and mount it again');
      const to = along.at(-1)!;
      const isTrusted = rights === undefined && along.some((ino) => made.has(ino));
      if (kind === SettingKind.CLIENT) await checkKey(ctx, request, setting, isTrusted);
      if (kind === SettingKind.RETENTION && !isTrusted) await checkRetention(ctx, from, to);
      await move(ctx, { kind, name, from, to, path });
      handed.push(shown);
    } catch (error) {
      if (!(error instanceof FsError)) throw error;
      // A newer setting of the path goes first.
      if (error.code !== 'EEXIST') handed.unshift({ ...shown, problem: error.reason });
    }
  }
  return [...(await movedAway(ctx, request, made)), ...handed].slice(0, REPORTED_MAX);
}

/** Returns the top directories of the new trees. */
async function noteMade(ctx: SessionContext, { made }: HandOver): Promise<ReadonlySet<number>> {
  const { replica } = ctx;
  const attrs = await onlyInside(ctx, await findAttrs(replica.state, made?.inos ?? []));
  const inos = attrs.filter((attr) => attr.nlink > 0 && isDirectory(attr)).map(({ ino }) => ino);
  for (let at = 0; at < inos.length; at += NOTED_MAX) {
    await proposeOrFail(replica, {
      $case: 'noteRestored',
      value: { inos: inos.slice(at, at + NOTED_MAX), time: made?.time },
    });
  }
  return new Set(inos);
}

/** Each has the path of its heir. The directory that had a path last comes first. */
async function findDisplaced(
  ctx: SessionContext,
  { top, aside: replaced, moment }: HandOver,
): Promise<Displaced[]> {
  const { lead } = ctx;
  const { state } = ctx.replica;
  const settings = [...(await listSettings(state, await ctx.clients.all())), ...(await listMounts(ctx))];
  const attrs = await findAttrs(
    state,
    settings.map(({ root }) => root),
  );
  const living = new Map(attrs.flatMap((attr) => (attr.nlink > 0 ? [[attr.ino, attr]] : [])));
  const places = new Places(state, [...(await lead.past.catalog.read()).snapshots, ...settings]);
  const displaced: Displaced[] = [];
  for (const setting of settings) {
    const attr = living.get(setting.root);
    if (attr !== undefined && (replaced === undefined || !(await lead.parents.isInside(attr, replaced)))) {
      continue;
    }
    // A directory that was made after the last snapshot leaves no version.
    const died = (await lastVersionOf(state, setting.root))?.died ?? moment;
    if (died < moment) continue;
    const [own, restored, aside] = [
      await places.of(setting.root),
      await places.of(top),
      await places.of(replaced ?? top),
    ];
    if (own === undefined || restored === undefined || aside === undefined) continue;
    const names = namesBelow(aside, own) ?? namesBelow(restored, own);
    if (names !== undefined) {
      displaced.push({ ...setting, path: pathOfNames([...restored, ...names]), names, died });
    }
  }
  return displaced.sort((a, b) => b.died - a.died);
}

/** A key passes only to a copy of its own directory. Another one may serve another tenant. */
async function checkKey(
  { replica }: SessionContext,
  { original, moment }: HandOver,
  { root, names }: Displaced,
  isTrusted: boolean,
): Promise<void> {
  const copied =
    original === undefined
      ? undefined
      : await directoriesAlong(new View(replica.state, moment), original, names);
  if (isTrusted && copied?.at(-1) === root) return;
  throw new FsError('EPERM', 'an administrator must add the client again, with --path');
}

/**
 * A retention holds for the whole past of its directory, so a shorter one would delete versions.
 */
async function checkRetention({ lead: { past } }: SessionContext, from: number, to: number): Promise<void> {
  const { retentions } = await past.catalog.read();
  if (retentions.some(({ root }) => root === to)) return;
  if (
    (await past.history.keepSecondsOf(from, retentions)) < (await past.history.keepSecondsOf(to, retentions))
  ) {
    throw new FsError(
      'EPERM',
      'it is shorter than the retention above, so an administrator must set it again',
    );
  }
}

async function move({ replica, lead, clients, noteDone }: SessionContext, value: MoveSetting): Promise<void> {
  const { quotas, past } = lead;
  const { kind, name, from, to, path } = value;
  const propose = (): Promise<number> => {
    lead.check();
    return proposeOrFail(replica, { $case: 'moveSetting', value });
  };
  // Clients remember which quotas apply to a directory.
  await (kind === SettingKind.QUOTA ? quotas.freeze(() => recallForQuota(lead).then(propose)) : propose());
  if (kind === SettingKind.CLIENT) await clients.refresh();
  if (kind === SettingKind.SCHEDULE) void past.scheduler.wake();
  noteDone?.({
    action: 'setting.move',
    target: path,
    details: { kind: SETTING_NAMES[kind], name, from, to },
  });
}

/**
 * The settings of directories that were renamed, and of which the restore has made a copy at the
 * old path. Both directories exist, so only an administrator can say which one is meant.
 */
async function movedAway(
  ctx: SessionContext,
  { top, original, moment }: HandOver,
  made: ReadonlySet<number>,
): Promise<HandedSetting[]> {
  if (original === undefined || made.size === 0) return [];
  const { state } = ctx.replica;
  const settings = await listSettings(state, await ctx.clients.all());
  const attrs = await onlyInside(
    ctx,
    await findAttrs(
      state,
      settings.map(({ root }) => root),
    ),
  );
  const living = attrs.flatMap(({ ino, nlink }) => (nlink > 0 ? [ino] : []));
  const view = new View(state, moment);
  const paths = new InodePaths(view, original);
  const found: HandedSetting[] = [];
  for (const attr of await findAttrs(view, [...new Set(living)])) {
    // Many quotas share a parent, whose place is remembered.
    const place = attr.ino === original ? original : attr.parent;
    const path = (await ctx.lead.past.scopes.hasDirectory({ moment, root: original }, place, false))
      ? await paths.of(attr.ino)
      : undefined;
    if (path === undefined) continue;
    const names = namesOfPath(path);
    const along = (await directoriesAlong(state, top, names)) ?? [];
    if (!along.some((ino) => made.has(ino))) continue;
    for (const { kind, name } of settings.filter(({ root }) => root === attr.ino)) {
      const problem = 'it has followed its directory to another path';
      found.push({ kind, name: ctx.rights === undefined ? name : '', path: pathOfNames(names), problem });
    }
  }
  return found;
}
