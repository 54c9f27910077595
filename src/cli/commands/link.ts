import { askForLinks } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { FsError } from '../../base/errno.ts';
import { textOf } from '../../client/files/file-info.ts';
import type { LinksRequest } from '../../gen/ringfs/v1/admin.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { isoTime, utcMinute } from '../../text/local-time.ts';
import { didOrWould, numbered, report, table } from '../../text/output.ts';

/** The links that people have made, for an administrator. No output opens a link. */

async function rowsOf(flags: ClusterFlags, ask?: LinksRequest['ask']) {
  const { links } = await askForLinks(clientOf(flags), { ask }).catch((error: unknown) => {
    throw error instanceof FsError ? new CliError(error.reason, 'see: ringfs link list') : error;
  });
  return links.flatMap(({ link, subtree, isDead: dead = false, isOld: old = false }) => {
    if (link === undefined) return [];
    const { id, maker, isDirectory, createdSec, expiresSec } = link;
    // From the root of the tree, when the link was made.
    const path = `${subtree?.path.replace(/\/$/, '') ?? ''}${textOf(link.path)}` || '/';
    const type = isDirectory ? 'directory' : 'file';
    return [
      { id, maker, type, path, createdAt: isoTime(createdSec), expiresAt: isoTime(expiresSec), dead, old },
    ];
  });
}

export async function runLinkList(name: string | undefined, flags: ClusterFlags): Promise<void> {
  const links = (await rowsOf(flags)).filter(({ maker }) => maker === (name ?? maker));
  const cells = links.map(({ id, maker, type, path, expiresAt, dead, old }) => [
    id,
    maker,
    type === 'directory' && path !== '/' ? `${path}/` : path,
    dead ? 'dead' : `${utcMinute(expiresAt)}${old ? ', or with the old key' : ''}`,
  ]);
  const listed = links.length === 0 ? [] : table(['link', 'made by', 'for', 'expires'], cells);
  const dead = links.filter((link) => link.dead).length;
  const ended = dead === 0 ? '' : `; dead since the cluster key was replaced: ${dead}`;
  const old = links.filter((link) => link.old).length;
  const ending = old === 0 ? '' : `; ending with the old cluster key: ${old}`;
  report(flags, { links }, [
    ...listed,
    `${numbered(links.length - dead, 'link is', 'links are')} open${ending}${ended}`,
  ]);
}

export async function runLinkRevoke(named: string, flags: ClusterFlags): Promise<void> {
  const links = await rowsOf(flags);
  // The errors repeat nothing of `named`, which may be a secret.
  const id = /(?:^|\/s\/)([0-9a-f]{16})(?:[\w-]{32})?(?:\/|$)/.exec(named.trim())?.[1];
  if (id === undefined) throw usageError('name a link by its id or by its address', 'see: ringfs link list');
  const link = links.find((each) => each.id === id);
  if (link === undefined) throw new CliError(`there is no open link ${id}`, 'see: ringfs link list');
  if (flags.dryRun !== true) await rowsOf(flags, { $case: 'revoke', value: id });
  report(
    flags,
    { links: [link] },
    `${didOrWould(flags, 'revoked', 'revoke')} the link of ${link.maker} to ${link.path}`,
  );
}
